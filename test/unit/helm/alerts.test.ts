import { describe, expect, it } from '@jest/globals';
import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { parse } from 'yaml';
import { CONDITIONS } from '../../../operator/api/conditions/condition-reasons.ts';
import { PROBLEMS } from '../../../operator/api/conditions/problem-kinds.ts';
import { PROBLEM_KINDS } from '../../../common/model/problem.ts';

const PROJECT = resolve(import.meta.dirname, '../../..');
const RULES = 'helm/atomic-operator/alerts.yaml';
const EXAMPLES = 'test/fixtures/alerts.yaml';
const RUNBOOK = 'docs/runbooks/alerts.md';
const read = (path: string): string => readFileSync(join(PROJECT, path), 'utf8');

type Rule = {
  readonly alert: string;
  readonly for?: string;
  readonly labels?: { readonly severity?: string };
  readonly annotations?: { readonly summary?: string; readonly runbook_url?: string };
};
type Example = { readonly alertname: string; readonly exp_alerts: readonly object[] };

const rules = (
  parse(read(RULES)) as { readonly groups: readonly { readonly rules: readonly Rule[] }[] }
).groups.flatMap((group) => group.rules);
const names = [...new Set(rules.map(({ alert }) => alert))];

it('has an alert for each condition that can need attention', () => {
  // This also makes Ready False.
  const implied = ['Reconciling'];
  const without = Object.keys(CONDITIONS).filter((type) => !read(RULES).includes(`type="${type}"`));
  expect(without.sort()).toEqual(implied);
});

it.each(PROBLEM_KINDS)('has an alert and a row for the problem %s', (kind) => {
  expect(read(RULES)).toMatch(new RegExp(`atomic_problems{kind=~?"[\\w|]*${kind}`));
  expect(PROBLEMS).toHaveProperty(kind);
});

it('alerts on every critical problem, and only on kinds that exist', () => {
  const selectors = read(RULES).matchAll(/atomic_cluster_problems\{kind=~?"([\w|]+)"/g);
  const alerted = [...selectors].flatMap(([, kinds = '']) => kinds.split('|'));
  expect(alerted.filter((kind) => !(kind in PROBLEMS))).toEqual([]);
  const silent = Object.entries(PROBLEMS).filter(
    ([kind, { severity, stalls }]) => severity === 'critical' && !stalls && !alerted.includes(kind),
  );
  expect(silent).toEqual([]);
});

describe('each alert', () => {
  it('has a severity, a duration and a summary sentence', () => {
    expect(rules.length).toBeGreaterThan(10);
    for (const { alert, for: wait, labels, annotations } of rules) {
      expect(alert).toMatch(/^Atomic[A-Z]\w+$/);
      expect(wait).toMatch(/^\d+m$/);
      expect(['critical', 'warning']).toContain(labels?.severity);
      expect(annotations?.summary).toMatch(/\.$/);
    }
  });

  it('has a runbook section but no relative link to it, and the runbook has no other alert sections', () => {
    const sections = [...read(RUNBOOK).matchAll(/^#+ (Atomic\w+)$/gm)].map(([, name]) => name);
    expect(sections.toSorted()).toEqual(names.toSorted());
    for (const { annotations } of rules) {
      expect(annotations?.runbook_url).toBeUndefined();
    }
  });

  it('has a test case in which it fires', () => {
    const { tests } = parse(read(EXAMPLES)) as {
      readonly tests: readonly { readonly alert_rule_test?: readonly Example[] }[];
    };
    const fired = tests
      .flatMap(({ alert_rule_test: examples = [] }) => examples)
      .filter(({ exp_alerts: expected }) => expected.length > 0);
    expect([...new Set(fired.map(({ alertname }) => alertname))].sort()).toEqual([...names].sort());
  });
});
