// Evaluates the SLO rules of docs/guides/monitoring.md with promtool.
import { describe, expect } from '@jest/globals';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ERROR_KINDS, type ErrorKind } from '../../../server/ports/calls/error-kind.ts';
import { codeBlock } from '../../support/documents/readme-commands.ts';
import { serverText } from '../../support/documents/sample-metrics.ts';
import { requires } from '../../support/requires.ts';

const RULES = codeBlock('atomicraft-slo');
const CLUSTER = 'namespace="prod",atomicraft_dev_cluster="counters"';
const FAST = 'AtomicErrorBudgetBurnsFast';
const SLOW = 'AtomicErrorBudgetBurnsSlowly';
/** Each case is checked after this many minutes, with one scrape a minute. */
const END = 120;
const LEADER = `1x${END}`;

const IS_FAILURE: Readonly<Record<ErrorKind, boolean>> = {
  memory_full: true,
  overload: true,
  unavailable: true,
  sequence_stopped: true,
  permission: false,
  unauthenticated: false,
  unsupported: false,
  invalid: false,
};

type Series = { readonly series: string; readonly values: string };
type Outcome = {
  readonly unavailable: number;
  readonly alerts: readonly string[];
  readonly budgetLeft?: number;
};

const HEALTHY: Outcome = { unavailable: 0, alerts: [], budgetLeft: 1 };
const DOWN: Outcome = { unavailable: 1, alerts: [FAST, SLOW] };

const it = requires('promtool');
const perMinute = (calls: number): string => `0+${calls}x${END}`;

function ofMembers(metric: string, values: string, ...labels: readonly string[]): Series[] {
  return [0, 1, 2].map((ordinal) => ({
    series: `${metric}{${[CLUSTER, `pod="counters-${ordinal}"`, ...labels].join()}}`,
    values,
  }));
}

/** Of each member's 1,000 calls a minute, `errors` end with an error, and 100 are denied. */
function traffic(kind: ErrorKind, errors: number, job = 'job="a"'): Series[] {
  return [
    ...ofMembers('raft_has_leader', LEADER, job),
    ...ofMembers('atomic_calls_total', perMinute(900 - errors), job, 'outcome="write"'),
    ...ofMembers('atomic_calls_total', perMinute(100), job, 'outcome="denied"'),
    ...ofMembers('atomic_call_errors_total', perMinute(errors), job, `kind="${kind}"`),
  ];
}

function expectOutcome(series: readonly Series[], outcome: Outcome): void {
  const { unavailable, alerts, budgetLeft } = outcome;
  const query = (expr: string, samples: readonly object[]) => ({
    expr,
    eval_time: `${END}m`,
    exp_samples: samples,
  });
  const inPermille = (record: string, ratio: number) =>
    query(`round(1000 * ${record})`, [{ labels: `{${CLUSTER}}`, value: Math.round(1000 * ratio) }]);
  const firing = alerts.map((name) => ({ labels: `{alertname="${name}"}`, value: 1 }));
  const cases = [
    inPermille('atomic:unavailable:ratio', unavailable),
    query('count by (alertname) (ALERTS{alertstate="firing"})', firing),
    ...(budgetLeft === undefined ? [] : [inPermille('atomic:error_budget_left:ratio', budgetLeft)]),
  ];
  const file = {
    rule_files: ['rules.yaml'],
    evaluation_interval: '30s',
    tests: [{ interval: '1m', input_series: series, promql_expr_test: cases }],
  };
  const folder = mkdtempSync(join(tmpdir(), 'promtool-'));
  try {
    writeFileSync(join(folder, 'rules.yaml'), RULES);
    writeFileSync(join(folder, 'test.json'), JSON.stringify(file));
    const args = ['test', 'rules', join(folder, 'test.json')];
    const { stdout, stderr } = spawnSync('promtool', args, { encoding: 'utf8' });
    expect(stdout + stderr).toContain('SUCCESS');
  } finally {
    rmSync(folder, { recursive: true });
  }
}

it('the rules use only metrics that a server exports', async () => {
  const text = await serverText();
  const metrics = RULES.match(/\b(raft|atomic)_\w+/g) ?? [];
  expect(metrics.filter((name) => !text.includes(`# TYPE ${name} `))).toEqual([]);
});

describe('a cluster counts as down', () => {
  it('without a leader, although no call fails', () => {
    const idle = ofMembers('atomic_calls_total', `5x${END}`);
    expectOutcome([...ofMembers('raft_has_leader', '1x115 0x4'), ...idle], DOWN);
  });

  it('when the scrapes of all members fail', () => {
    expectOutcome(ofMembers('raft_has_leader', '1x117 stale'), DOWN);
  });

  it('when its series end without a stale marker', () => {
    expectOutcome(ofMembers('raft_has_leader', '1x116'), DOWN);
  });

  it('if it never had a series, although another cluster is healthy', () => {
    const other = traffic('overload', 0).map(({ series, values }) => ({
      series: series.replace('"prod"', '"staging"'),
      values,
    }));
    expectOutcome(other, { ...DOWN, budgetLeft: -999 });
  });
});

describe('a cluster uses none of its budget', () => {
  it('before its first call', () => {
    expectOutcome(ofMembers('raft_has_leader', LEADER), HEALTHY);
  });

  it('while it is idle', () => {
    const idle = traffic('overload', 0).map((one) => ({ ...one, values: `1x${END}` }));
    expectOutcome(idle, HEALTHY);
  });

  it('while one member is missing and another is cut off', () => {
    const values = ['1x60 stale', '1x60 0x59', LEADER];
    const members = ofMembers('raft_has_leader', '');
    expectOutcome(
      members.map((one, at) => ({ ...one, values: values[at] ?? '' })),
      HEALTHY,
    );
  });
});

describe('calls that end with an error', () => {
  for (const kind of ERROR_KINDS) {
    it(`${IS_FAILURE[kind] ? 'count' : 'do not count'} if the kind is ${kind}`, () => {
      const failing = { unavailable: 0.1, alerts: [FAST, SLOW] };
      expectOutcome(traffic(kind, 100), IS_FAILURE[kind] ? failing : HEALTHY);
    });
  }

  it('raise only the warning if they are few', () => {
    expectOutcome(traffic('overload', 10), { unavailable: 0.01, alerts: [SLOW] });
  });
});

describe('two jobs that scrape the same pods', () => {
  it('give the same share of failed calls', () => {
    const series = [...traffic('overload', 10), ...traffic('overload', 10, 'job="b"')];
    expectOutcome(series, { unavailable: 0.01, alerts: [SLOW] });
  });

  it('give the same outage', () => {
    const jobs = ['job="a"', 'job="b"'];
    expectOutcome(
      jobs.flatMap((job) => ofMembers('raft_has_leader', '1x115 0x4', job)),
      DOWN,
    );
  });
});

it('the critical alert ends soon after an outage', () => {
  const series = ofMembers('raft_has_leader', '1x100 0x9 1x9');
  expectOutcome(series, { unavailable: 0, alerts: [SLOW] });
});
