import { describe, expect, it } from '@jest/globals';
import {
  approvalsGuard,
  type GuardObject,
} from '../../../../operator/api/definitions/guard-policy.ts';
import { ApiError } from '../../../../operator/controller/api-error.ts';
import type { KubernetesObject } from '../../../../operator/controller/kubernetes-object.ts';
import { GuardCheck } from '../../../../operator/recovery/guard-check.ts';
import {
  ADMISSION_POLICIES,
  ADMISSION_POLICY_BINDINGS,
} from '../../../../operator/resources/resource-types.ts';
import { FakeApiServer, type FakeRequest } from '../../../support/kubernetes/fake-api-server.ts';
import { FakeClock } from '../../../support/kubernetes/fake-clock.ts';

const KINDS = [ADMISSION_POLICIES, ADMISSION_POLICY_BINDINGS];
const NAME = 'atomicraft-recovery-approvals';
const FILE = 'deploy/guard-policies.yaml from this version';
const { policy: POLICY, binding: BINDING } = approvalsGuard();
const POLICY_SPEC = POLICY.spec as { readonly matchConstraints: object };
const START = '2026-01-01T00:00:00Z';
const NEWER = { metadata: { name: 'c-recovery-1', creationTimestamp: '2026-01-01T00:00:01Z' } };

type GuardInput = KubernetesObject | 'missing';

type Fixture = {
  readonly check: GuardCheck;
  readonly clock: FakeClock;
  readonly api: FakeApiServer;
  /** Returns the number of get requests so far. */
  readonly requests: () => number;
};

/** Creates a fake API server with the guard's policy and binding, as changed by the test. */
async function setUp(
  changes: {
    readonly policy?: GuardInput;
    readonly binding?: GuardInput;
    readonly before?: (request: FakeRequest) => 'proceed' | ApiError;
    readonly guardedElsewhere?: boolean;
  } = {},
): Promise<Fixture> {
  const { policy = POLICY, binding = BINDING, guardedElsewhere = false } = changes;
  const clock = new FakeClock(START);
  let requests = 0;
  const api = new FakeApiServer({
    clock,
    kinds: KINDS,
    before: (request) => {
      if (request.verb !== 'get') return 'proceed';
      requests++;
      return changes.before?.(request) ?? 'proceed';
    },
  });
  await put(api, policy, binding);
  const check = new GuardCheck({ api, clock, guardedElsewhere });
  return { check, clock, api, requests: () => requests };
}

async function put(api: FakeApiServer, policy: GuardInput, binding: GuardInput): Promise<void> {
  if (policy !== 'missing') await api.create(ADMISSION_POLICIES, policy);
  if (binding !== 'missing') await api.create(ADMISSION_POLICY_BINDINGS, binding);
}

const policyWith = (spec: object): GuardObject => ({
  ...POLICY,
  spec: { ...POLICY_SPEC, ...spec },
});
const bindingWith = (spec: object): GuardObject => ({
  ...BINDING,
  spec: { ...BINDING.spec, ...spec },
});

describe('the approval guard', () => {
  it('is accepted with the policy and binding of this version', async () => {
    const { check } = await setUp();
    await expect(check.unguarded(NEWER)).resolves.toBeUndefined();
  });

  it('is accepted with empty fields omitted and additional validation actions', async () => {
    const { matchPolicy, resourceRules } = POLICY_SPEC.matchConstraints as Record<string, unknown>;
    const { check } = await setUp({
      policy: policyWith({ matchConstraints: { matchPolicy, resourceRules } }),
      binding: bindingWith({ validationActions: ['Audit', 'Deny'], matchResources: {} }),
    });
    await expect(check.unguarded(NEWER)).resolves.toBeUndefined();
  });

  const constraints = (more: object): object => ({
    matchConstraints: { ...POLICY_SPEC.matchConstraints, ...more },
  });

  it.each<[string, string, { readonly policy?: GuardInput; readonly binding?: GuardInput }]>([
    [
      'the policy is missing',
      `ValidatingAdmissionPolicy ${NAME} does not exist`,
      { policy: 'missing' },
    ],
    [
      'the binding is missing',
      `ValidatingAdmissionPolicyBinding ${NAME} does not exist`,
      { binding: 'missing' },
    ],
    [
      'the binding only warns',
      'validationActions',
      { binding: bindingWith({ validationActions: ['Warn'] }) },
    ],
    [
      'the binding refers to another policy',
      'policyName',
      { binding: bindingWith({ policyName: 'x' }) },
    ],
    [
      'the binding covers only some namespaces',
      'matchResources',
      {
        binding: bindingWith({
          matchResources: { namespaceSelector: { matchLabels: { a: 'b' } } },
        }),
      },
    ],
    [
      'the policy ignores errors',
      'failurePolicy',
      { policy: policyWith({ failurePolicy: 'Ignore' }) },
    ],
    [
      'the policy excludes some requests',
      'matchConditions',
      { policy: policyWith({ matchConditions: [{ name: 'x', expression: 'false' }] }) },
    ],
    [
      'the policy excludes some objects',
      'matchConstraints',
      { policy: policyWith(constraints({ excludeResourceRules: [{ resources: ['*'] }] })) },
    ],
    [
      'the policy has fewer validations',
      'validations',
      { policy: policyWith({ validations: [] }) },
    ],
    ['the policy is from another version', 'variables', { policy: policyWith({ variables: [] }) }],
  ])('is rejected when %s', async (_, expected, objects) => {
    const { check } = await setUp(objects);
    const why = await check.unguarded(NEWER);
    expect(why).toContain(expected);
    expect(why).toContain(NAME);
    expect(why).toContain(FILE);
  });

  it('reports the remedy when the operator lacks permission to read it', async () => {
    const { check } = await setUp({ before: () => new ApiError('forbidden', { code: 403 }) });
    const why = await check.unguarded(NEWER);
    expect(why).toContain(FILE);
    expect(why).toContain('guardPolicies.enabled=true');
    expect(why).toContain('--approvals-guarded-elsewhere');
  });

  it('is not read when approvals are guarded elsewhere', async () => {
    const { check, requests } = await setUp({
      policy: 'missing',
      guardedElsewhere: true,
    });
    await expect(check.unguarded(NEWER)).resolves.toBeUndefined();
    expect(requests()).toBe(0);
  });
});

describe('a recovery', () => {
  const aged = (creationTimestamp: string): typeof NEWER => ({
    metadata: { name: 'c-recovery-1', creationTimestamp },
  });

  it.each([START, '2025-12-31T23:59:59Z'])(
    'created at %s, not after the guard, counts as unguarded',
    async (creationTimestamp) => {
      const { check } = await setUp();
      const why = await check.unguarded(aged(creationTimestamp));
      expect(why).toContain(
        `c-recovery-1 (${creationTimestamp}) is not newer than the approval guard policy`,
      );
      expect(why).toContain('create a new recovery');
    },
  );

  it('must be newer than the last change to the spec of the policy', async () => {
    const change = { time: '2026-01-01T01:00:00Z', fieldsV1: { 'f:spec': {} } };
    const mark = { time: '2026-01-01T09:00:00Z', fieldsV1: { 'f:metadata': {} } };
    const metadata = { ...POLICY.metadata, managedFields: [change, mark] };
    const { check } = await setUp({ policy: { ...POLICY, metadata } });
    await expect(check.unguarded(NEWER)).resolves.toContain('2026-01-01T01:00:00Z');
    await expect(check.unguarded(aged('2026-01-01T01:00:01Z'))).resolves.toBeUndefined();
  });
});

describe('the result of a guard check', () => {
  it('is cached for ten seconds', async () => {
    const { check, clock, api, requests } = await setUp();
    await check.unguarded(NEWER);
    await api.delete(ADMISSION_POLICIES, { name: NAME });
    await clock.advance(9_999);
    await expect(check.unguarded(NEWER)).resolves.toBeUndefined();
    expect(requests()).toBe(2);
    await clock.advance(1);
    await expect(check.unguarded(NEWER)).resolves.toContain('does not exist');
    expect(requests()).toBe(4);
  });

  it('is cached longer for metrics than for approvals', async () => {
    const { check, clock, api, requests } = await setUp();
    await expect(check.problem(60_000)).resolves.toBeUndefined();
    await api.delete(ADMISSION_POLICIES, { name: NAME });
    await clock.advance(59_999);
    await expect(check.problem(60_000)).resolves.toBeUndefined();
    expect(requests()).toBe(2);
    await expect(check.unguarded(NEWER)).resolves.toContain('does not exist');
    await expect(check.problem(60_000)).resolves.toContain('does not exist');
    expect(requests()).toBe(4);
  });

  it('is not cached when the API server does not respond', async () => {
    let isDown = true;
    const { check } = await setUp({
      before: () => (isDown ? new ApiError('no response', { code: 0 }) : 'proceed'),
    });
    await expect(check.unguarded(NEWER)).rejects.toThrow('no response');
    isDown = false;
    await expect(check.unguarded(NEWER)).resolves.toBeUndefined();
  });
});
