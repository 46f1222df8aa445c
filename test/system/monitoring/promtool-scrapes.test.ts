// Runs the alerts' test cases and the dashboards' queries on samples from an imperfect Prometheus.

import { describe, expect } from '@jest/globals';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parse } from 'yaml';
import { operatorText, serverText } from '../../support/documents/sample-metrics.ts';
import { requires } from '../../support/requires.ts';

const RULES = resolve('helm/atomic-operator/alerts.yaml');
const TIMEOUT_MS = 300_000;

type Labels = Readonly<Record<string, string>>;
/** Each value is a number, `_` (no sample) or `stale`. */
type Series = {
  readonly name: string;
  readonly labels: Labels;
  readonly values: readonly string[];
};
type Input = { readonly series: string; readonly values: string };
type Case = { readonly name: string; readonly interval: string; readonly input_series: Input[] };
type Rule = { readonly alert: string; readonly for: string; readonly labels: Labels };

/** Expands promtool's notation, in which `5+2x3` is 5, 7, 9, 11 and `_x3` is three gaps. */
function expand(notation: string): readonly string[] {
  return notation.split(' ').flatMap((word) => {
    const [, first, step = '0', times] = /^(.+?)(?:\+(.+))?x(\d+)$/.exec(word) ?? [];
    if (first === undefined) return [word];
    if (first === '_') return Array.from({ length: Number(times) }, () => '_');
    return Array.from({ length: Number(times) + 1 }, (_, n) =>
      String(Number(first) + n * Number(step)),
    );
  });
}

function parseSeries({ series, values }: Input): Series {
  const pairs = [...series.matchAll(/(\w+)="([^"]*)"/g)];
  return {
    name: series.replace(/\{.*/, ''),
    labels: Object.fromEntries(pairs.map(([, name = '', value = '']) => [name, value])),
    values: expand(values),
  };
}

function formatSeries({ name, labels, values }: Series): Input {
  const pairs = Object.entries(labels).map(([label, value]) => `${label}="${value}"`);
  return { series: `${name}{${pairs.join(',')}}`, values: values.join(' ') };
}

const withLabels = (series: Series, labels: Labels): Series => ({
  ...series,
  labels: { ...series.labels, ...labels },
});
const isCounter = (name: string) => /_(total|bucket|count|sum)$/.test(name);
const isSample = (value: string | undefined) => !Number.isNaN(Number(value));
const targetOf = ({ labels }: Series) => labels['pod'] ?? labels['job'] ?? 'operator';

/** Returns promtool's report of the expectations that failed, which is empty if none did. */
function failuresOf(tests: readonly object[], rules: readonly string[] = [RULES]): string {
  const folder = mkdtempSync(join(tmpdir(), 'promtool-'));
  try {
    const file = join(folder, 'test.json');
    writeFileSync(file, JSON.stringify({ rule_files: rules, evaluation_interval: '1m', tests }));
    const { status, stdout, stderr } = spawnSync('promtool', ['test', 'rules', file], {
      encoding: 'utf8',
      maxBuffer: Infinity,
    });
    return status === 0 ? '' : `${stdout}${stderr}`.replaceAll(file, '');
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/** Adds a job that has labels of its own, and reaches each pod under another address. */
function scrapedTwice(series: Series): readonly Series[] {
  const { job = '', instance = '', pod } = series.labels;
  const address = pod === undefined ? instance : `${instance}.${pod}`;
  return [series, withLabels(series, { job: `${job}2`, instance: address, service: 'second' })];
}

function withFailedScrape(series: Series, at: number): readonly Series[] {
  if (!isSample(series.values[at])) return [series];
  return [{ ...series, values: series.values.with(at, series.name === 'up' ? '0' : 'stale') }];
}

/** Ends the series without a stale marker. A new process continues it under another address. */
function withMovedPod(series: Series, at: number): readonly Series[] {
  const { name, labels, values } = series;
  const counted = isCounter(name) ? Number(values.slice(at - 1).find(isSample) ?? 0) : 0;
  const later = values.map((value, n) => {
    if (n < at) return '_';
    return isSample(value) ? String(Number(value) - counted) : value;
  });
  const instance = `${labels['instance'] ?? targetOf(series)}-moved`;
  return [
    { ...series, values: values.slice(0, at) },
    withLabels({ ...series, values: later }, { instance }),
  ];
}

describe('the test cases of the alerts', () => {
  // Without quotes, the parser reads the values `0x40` as a hexadecimal number.
  const text = readFileSync('test/fixtures/alerts.yaml', 'utf8').replaceAll(
    /(?<=values: ).*/g,
    "'$&'",
  );
  const { tests: cases } = parse(text) as { readonly tests: readonly Case[] };
  const { groups } = parse(readFileSync(RULES, 'utf8')) as {
    readonly groups: readonly { readonly rules: readonly Rule[] }[];
  };

  /** Selects the firing alerts of the case itself or of its disturbed copies. */
  const firing = (of: 'case' | 'copies', matchers = '') =>
    `ALERTS{alertstate="firing",namespace${of === 'case' ? '!~' : '=~'}".*@.*"${matchers}}`;
  const asOriginal = (query: string) =>
    `label_replace(label_replace(${query}, "copy", "$1", "namespace", ".*@(.*)"), "namespace", "$1", "namespace", "(.*)@.*")`;

  /**
   * Adds copies of a case, in each of which one target is disturbed at one time. A copy has the
   * namespace `NAMESPACE@TARGET:SCRAPE`. The test fails if a query ever has a result.
   */
  function withCopies(
    { name, interval, input_series: inputs }: Case,
    disturb: (series: Series, at: number) => readonly Series[],
    queries: (copies: number) => readonly string[],
  ) {
    const all = inputs.map(parseSeries);
    const scrapes = Math.max(...all.map(({ values }) => values.length));
    const times = [2, 3, 7, 12, 18, 27, 45, 58].filter((at) => at < scrapes);
    const targets = [...new Set(all.map(targetOf))];
    const copies = targets.flatMap((target) =>
      times.flatMap((at) =>
        all
          .flatMap((series) => (targetOf(series) === target ? disturb(series, at) : [series]))
          .map((series) => {
            const { namespace = '', job = '' } = series.labels;
            const copy = `@${target}:${at}`;
            return withLabels(series, { namespace: namespace + copy, job: job + copy });
          }),
      ),
    );
    // promtool limits the samples of a query, so each query covers five minutes.
    const minutes = (scrapes - 1) * (interval === '1m' ? 1 : Number.parseInt(interval, 10) / 60);
    const ends = Array.from({ length: Math.floor(minutes / 5) }, (_, n) => `${5 * (n + 1)}m`);
    return {
      name,
      interval,
      input_series: [...all, ...copies].map(formatSeries),
      promql_expr_test: queries(targets.length * times.length).flatMap((query) =>
        ends.map((end) => ({
          expr: `count_over_time((${query})[5m:1m])`,
          eval_time: end,
          exp_samples: [],
        })),
      ),
    };
  }

  // An alert may last longer in a copy, for as long as Prometheus returns an old sample.
  const falseAlerts = `${asOriginal(firing('copies'))} unless ignoring (copy) last_over_time(${firing('case')}[7m])`;

  requires('promtool')(
    'have the same results if two jobs scrape every target',
    () => {
      const tests = cases.map((one) => ({
        ...one,
        input_series: one.input_series.map(parseSeries).flatMap(scrapedTwice).map(formatSeries),
      }));
      expect(failuresOf(tests)).toBe('');
    },
    TIMEOUT_MS,
  );

  requires('promtool')(
    'fire no other alert after a failed scrape, which restarts no wait of 10 minutes or more',
    () => {
      const patient = groups
        .flatMap(({ rules }) => rules)
        .filter(
          (rule) => Number.parseInt(rule.for, 10) >= 10 && rule.alert !== 'AtomicOperatorDown',
        )
        .map(({ alert, labels }) => `,alertname="${alert}",severity="${labels['severity']}"`);
      const missedAlerts = (copies: number) =>
        patient.map((matchers) => {
          const original = firing('case', matchers);
          const inAll = `count without (copy) (${asOriginal(firing('copies', matchers))}) == ${copies}`;
          return `${original} and ${original} offset 1m unless ${inAll}`;
        });
      const queries = (copies: number) => [falseAlerts, ...missedAlerts(copies)];
      expect(failuresOf(cases.map((one) => withCopies(one, withFailedScrape, queries)))).toBe('');
    },
    TIMEOUT_MS,
  );

  requires('promtool')(
    'fire no other alert if a pod moves and its series get no stale marker',
    () => {
      const tests = cases.map((one) => withCopies(one, withMovedPod, () => [falseAlerts]));
      expect(failuresOf(tests)).toBe('');
    },
    TIMEOUT_MS,
  );
});

describe.each(['cluster', 'operator'])('each panel of the dashboard of the %s', (dashboard) => {
  const queries: string[] = [];
  parse(readFileSync(`helm/atomic-operator/dashboards/${dashboard}.json`, 'utf8'), (key, value) => {
    if (key === 'expr') queries.push(String(value));
    return value;
  });

  function scrape(text: string, pod: string, labels: Labels): readonly Series[] {
    return [...new Set(text.match(/^[a-z]\w*(\{.*\})?(?= )/gm))]
      .map((series) => parseSeries({ series, values: '' }))
      .filter(({ name }) => queries.some((query) => query.includes(name)))
      .map(({ name, labels: own }) => ({
        name,
        labels: { namespace: 'demo', job: 'first', instance: pod, pod, ...labels, ...own },
        values: expand(isCounter(name) ? '0+60x20' : '1x20'),
      }));
  }

  /** Returns 20 minutes of an operator, a leader, a follower and a member that is down. */
  async function samples(): Promise<readonly Series[]> {
    const cluster = { atomicraft_dev_cluster: 'counters' };
    const server = `up 1\n${await serverText()}`;
    const conditions = ['Ready:False', 'Available:False', 'Stalled:True'].map(
      (one) =>
        `atomic_cluster_condition{atomicraft_dev_cluster="other",type="${one.replace(':', '",status="')}"} 1`,
    );
    const problem =
      'atomic_cluster_problems{atomicraft_dev_cluster="other",kind="PodFailing",state="active",severity="warning"} 1';
    const zero = (pattern: RegExp) => (series: Series) =>
      pattern.test(series.name) ? { ...series, values: expand('0x20') } : series;
    return [
      ...scrape([await operatorText(), ...conditions, problem].join('\n'), 'operator', {}),
      ...scrape(server, 'counters-0', cluster).map(zero(/^raft_peer_responsive$/)),
      ...scrape(server.replaceAll(/^raft_peer_.*/gm, ''), 'counters-1', cluster).map(
        zero(/^raft_is_leader$/),
      ),
      ...scrape('up 0', 'counters-2', cluster).map(zero(/^up$/)),
    ];
  }

  /** Expects no result, so that promtool prints the result of each query that has one. */
  function results(series: readonly Series[]): string {
    const expectations = queries
      .map((query) => query.replaceAll('$__rate_interval', '5m'))
      .map((query) => query.replaceAll('$namespace', 'demo').replaceAll('$cluster', 'counters'))
      .map((query) => ({ expr: `round(${query}, 0.0001)`, eval_time: '20m', exp_samples: [] }));
    const inputs = series.map(formatSeries);
    return failuresOf(
      [{ interval: '1m', input_series: inputs, promql_expr_test: expectations }],
      [],
    );
  }

  /** Adds a series that ended three minutes ago, when every pod claimed to lead. */
  function besideOldSeries(series: Series): readonly Series[] {
    const values = series.name === 'raft_is_leader' ? expand('1x17') : series.values.slice(0, 18);
    const instance = `${targetOf(series)}-old`;
    const pod = targetOf(series).replace('operator', 'old-operator');
    // The rates of a replaced operator are real work, which the panels add.
    if (pod === 'old-operator' && isCounter(series.name)) return [series];
    return [series, withLabels({ ...series, values }, { instance, pod })];
  }

  requires('promtool')('has a result for the samples of these tests', async () => {
    expect(results(await samples()).match(/got: \{/g)).toHaveLength(queries.length);
  });

  for (const [situation, disturb] of [
    ['if two jobs scrape every target', scrapedTwice],
    ['after a failed scrape', (series: Series) => withFailedScrape(series, 18)],
    ['beside series that got no stale marker', besideOldSeries],
  ] as const) {
    requires('promtool')(`shows the same ${situation}`, async () => {
      const series = await samples();
      expect(results(series.flatMap(disturb))).toBe(results(series));
    });
  }
});
