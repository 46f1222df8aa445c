import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { ApiError } from '../../operator/controller/api-error.ts';
import type { AtomicClusterObject } from '../../operator/observation/kubernetes-objects.ts';
import { FakeClock } from '../support/kubernetes/fake-clock.ts';
import { FakeKubernetes } from '../support/operator/fake-kubernetes.ts';
import { RunningOperator } from '../support/operator/running-operator.ts';
import { stepUntilSettled } from '../support/operator/settling.ts';

const DENIED = 'denied by the policy';
const MINUTE_MS = 60_000;

let clock: FakeClock;
let kubernetes: FakeKubernetes;
let operator: RunningOperator;

beforeEach(async () => {
  clock = new FakeClock();
  kubernetes = new FakeKubernetes(clock);
  const { api, members } = kubernetes;
  operator = new RunningOperator({ api, clock, connect: members.connect });
  kubernetes.applyClusters(1);
  await stepUntilSettled(kubernetes, clock);
});

afterEach(() => operator.stop());

function fail(plural: string, code: number): void {
  kubernetes.beforeRequest = (request) =>
    request.type.plural === plural ? new ApiError(DENIED, { code }) : undefined;
}

/** Returns the conditions as text, if they describe the present generation. */
function published(): string {
  const { metadata, status } = kubernetes.cluster(0) ?? {};
  return status?.observedGeneration === metadata?.generation
    ? JSON.stringify(status?.conditions)
    : '';
}

it.each<[string, AtomicClusterObject['spec']]>([
  ['services', { service: { type: 'LoadBalancer' } }],
  ['persistentvolumeclaims', { storage: { size: '20Gi' } }],
  ['pods', { pod: { priorityClassName: 'high' } }],
  ['secrets', { users: [{ name: 'shop' }] }],
  ['servicemonitors', { monitoring: { serviceMonitor: 'Enabled' } }],
])('never publishes an old rejection of %s under a new generation', async (plural, spec) => {
  fail(plural, 403);
  kubernetes.applyClusters(1, spec);
  await clock.advance(2_000);
  expect(published()).toContain(DENIED);

  const seen: string[] = [];
  kubernetes.beforeRequest = () => undefined;
  kubernetes.applyClusters(1, { ...spec, memberLossGracePeriod: '6m' });
  kubernetes.afterRequest = () => void seen.push(published());
  await clock.advance(MINUTE_MS);
  expect(seen.join()).not.toContain(DENIED);
  expect(kubernetes.condition('Ready')?.status).toBe('True');
});

it.each<[string, AtomicClusterObject['spec']]>([
  ['services', { service: { type: 'LoadBalancer' } }],
  ['servicemonitors', { monitoring: { serviceMonitor: 'Enabled' } }],
])('gives a remedy for rejected %s, and notices the repair', async (plural, spec) => {
  fail(plural, 403);
  kubernetes.applyClusters(1, spec);
  await clock.advance(3 * MINUTE_MS);
  expect(kubernetes.condition('Stalled')?.message).toContain('RBAC rule');
  kubernetes.beforeRequest = () => undefined;
  await clock.advance(20_000);
  expect(kubernetes.condition('Ready')?.status).toBe('True');
});

it.each([
  ['a webhook keeps failing', 500],
  ['every reconciliation fails', 0],
])('gives each generation its own deadline if %s', async (_, code) => {
  fail('services', code);
  for (const type of ['LoadBalancer', 'NodePort'] as const) {
    kubernetes.applyClusters(1, { service: { type } });
    await clock.advance(14 * MINUTE_MS);
    expect(kubernetes.condition('Stalled')?.status).not.toBe('True');
    await clock.advance(2 * MINUTE_MS);
    expect(published()).toContain('ProgressDeadlineExceeded');
  }
});
