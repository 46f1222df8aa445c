import { describe, expect, it } from '@jest/globals';
import { overrideRejection } from '../../../../operator/api/cluster/pod-template/check.ts';
import { plan } from '../../../../operator/cluster/plan/plan.ts';
import { serverFlagOf } from '../../../../operator/observation/kubernetes-objects.ts';
import type { Observed, PodView } from '../../../../operator/observation/observed.ts';
import { recoveryStep } from '../../../../operator/recovery/phases/recovery-step.ts';
import { podTemplate, rulesText } from '../../../../operator/resources/stateful-set.ts';
import {
  claim,
  emptyReport,
  group,
  nothingYet,
  observed,
  pod,
  report,
  spec,
  statefulSet,
  TEMPLATE,
} from '../../../support/operator/observed.ts';
import * as recovery from '../../../support/operator/recovery-observations.ts';
import { ORDERS } from '../../../support/operator/sequence-rules.ts';

const WITH_RULES = spec({ sequences: [ORDERS] });

const templateOf = (input: object) =>
  podTemplate({ namespace: 'demo', name: 'c', spec: spec(input), image: 'image' });

describe("the servers' flag", () => {
  it('is absent without rules', () => {
    expect(templateOf({ sequences: [] })).toEqual(templateOf({}));
    expect(serverFlagOf(templateOf({}).spec, 'sequences')).toBeUndefined();
  });

  it('depends on neither the order of the rules nor that of their fields', () => {
    const other = { keyspace: 'a', prefix: 'z', step: 1_000 };
    const reordered = { step: 1_000, prefix: 'z', keyspace: 'a' };
    expect(templateOf({ sequences: [ORDERS, other] })).toEqual(
      templateOf({ sequences: [reordered, ORDERS] }),
    );
  });

  it('keeps the kubelet from expanding a prefix', () => {
    const template = templateOf({ sequences: [{ ...ORDERS, prefix: '$(POD_NAME)$$' }] });
    expect(serverFlagOf(template.spec, 'sequences')).toBe(
      '[{"keyspace":"shop","prefix":"$$(POD_NAME)$$$$","step":1000}]',
    );
  });

  it.each([{ args: ['--sequences=1'] }, { env: [{ name: 'ATOMIC_SEQUENCES', value: '[]' }] }])(
    'cannot be overridden with %j',
    (server) => {
      const override = { spec: { containers: [{ name: 'server', ...server }] } };
      expect(overrideRejection(spec({ podTemplate: override }))).toContain('spec.podTemplate');
    },
  );
});

const NEW_LINEAGE = `lineage.${recovery.HASH}`;
const STATES = {
  'a new group': (first: Partial<PodView>) =>
    nothingYet({
      status: { clusterID: 'cluster' },
      pods: [pod(0, { report: emptyReport(0), ...first })],
      claims: [claim(0, { clusterId: undefined })],
    }),
  'a restored group': (first: Partial<PodView>) =>
    nothingYet({
      uid: 'cluster',
      status: { clusterID: 'cluster' },
      pods: [pod(0, { report: undefined, ready: false, ...first })],
      claims: [claim(0)],
    }),
  'a read-only recovery': (first: Partial<PodView>) =>
    observed(1, {
      pods: [pod(0, { report: report(0, { lineage: NEW_LINEAGE, voters: [0] }), ...first })],
      group: group([0], { lineage: NEW_LINEAGE }),
      recovery: {
        name: 'r',
        state: 'ReadOnly',
        message: '',
        lineage: 'lineage',
        newLineage: NEW_LINEAGE,
      },
    }),
};

describe.each(Object.entries(STATES))('a pod of %s that lacks the rules', (_, stateWith) => {
  const actionOf = (first: Partial<PodView>, more: Partial<Observed> = {}) =>
    plan({ ...stateWith(first), spec: WITH_RULES, statefulSet: statefulSet(1), ...more }).action
      ?.type;

  it('is restarted with them before the group accepts writes', () => {
    expect(actionOf({}, { templateHash: 'new' })).toBe('applyTemplate');
    expect(actionOf({ revision: 'old' })).toBe('deletePod');
    expect(actionOf({ revision: 'old', deleting: true })).toBeUndefined();
    expect(actionOf({ revision: 'old', rules: rulesText(WITH_RULES) })).not.toBe('deletePod');
  });

  it('holds the group back if their template was rolled back', () => {
    const status = { ...stateWith({}).status, failedTemplate: 'new' };
    const rolledBack = statefulSet(1, { templateHash: TEMPLATE });
    expect(actionOf({}, { templateHash: 'new', status, statefulSet: rolledBack })).toBeUndefined();
  });
});

it('reopens a recovery only once every survivor has the rules', () => {
  const stepWith = (withoutRules: readonly number[]) =>
    recoveryStep(
      recovery.observationOf({
        spec: recovery.spec({ approvedPlanHash: recovery.HASH, resolution: 'Reopen' }),
        status: { state: 'ReadOnly', plan: recovery.planOf(2) },
        inventory: recovery.inventoryOf([0, 1].map((one) => recovery.inReset(one, 'COMMITTED'))),
        group: recovery.groupOf(recovery.NEW_LINEAGE, [0, 1]),
        cluster: recovery.observedCluster({ withoutRules }),
      }),
    );
  expect(stepWith([1])).toMatchObject({ state: 'ReadOnly', call: undefined });
  expect(stepWith([1]).message).toContain('c-1 to restart with spec.sequences');
  expect(stepWith([2])).toMatchObject({ state: 'Reopened', call: { type: 'reopen' } });
});
