// The whole operator, with clusters in which no server runs.
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { createControllerMetrics } from '../../operator/controller/metrics.ts';
import { PODS, SECRETS } from '../../operator/resources/resource-types.ts';
import type { SecretObject } from '../../operator/resources/secret-content.ts';
import { FakeClock } from '../support/kubernetes/fake-clock.ts';
import { FakeKubernetes } from '../support/operator/fake-kubernetes.ts';
import { RunningOperator } from '../support/operator/running-operator.ts';
import { stepUntilSettled } from '../support/operator/settling.ts';
import { RECOVERY } from '../../operator/api/conditions/recorded-problems.ts';

const SECONDS = 1_000;
const MINUTES = 60 * SECONDS;
const NO_NODE = '0/3 nodes are available: 3 node(s) had untolerated taint';

let clock: FakeClock;
let kubernetes: FakeKubernetes;
let operator: RunningOperator;
let reconciliations: number;

beforeEach(() => {
  clock = new FakeClock();
  kubernetes = new FakeKubernetes(clock);
  reconciliations = 0;
  const counted = { started: () => (reconciliations += 1), finished: () => undefined };
  const metrics = { ...createControllerMetrics(), controller: () => counted };
  const { api, members } = kubernetes;
  operator = new RunningOperator({ api, clock, metrics, connect: members.connect });
});

afterEach(() => operator.stop());

/** Returns the numbers of reconciliations and of requests other than watches in the next four minutes. */
async function workInFourMinutes(): Promise<readonly [number, number]> {
  const [before, { length }] = [reconciliations, kubernetes.api.requests];
  await clock.advance(4 * MINUTES);
  const requests = kubernetes.api.requests.slice(length).filter(({ verb }) => verb !== 'watch');
  return [reconciliations - before, requests.length];
}

/** Checks that `hasHappened` becomes true within five seconds after `delayMs`, and not before. */
async function expectAfter(delayMs: number, hasHappened: () => boolean): Promise<void> {
  await clock.advance(delayMs - 2 * SECONDS);
  expect(hasHappened()).toBe(false);
  await clock.advance(7 * SECONDS);
  expect(hasHappened()).toBe(true);
}

it('rarely reconciles a cluster that cannot be scheduled, and reacts at once when it can', async () => {
  kubernetes.failScheduling(NO_NODE);
  kubernetes.applyClusters(1);
  await clock.advance(5 * MINUTES);
  const [reconciled, requests] = await workInFourMinutes();
  expect(reconciled).toBeLessThanOrEqual(8);
  expect(requests).toBeLessThanOrEqual(6);
  kubernetes.failScheduling(undefined);
  kubernetes.replacePods('c0-0');
  await clock.advance(10 * SECONDS);
  expect(kubernetes.settled()).toBe(1);
});

it('rarely reconciles a cluster whose servers wait to be restarted', async () => {
  kubernetes.applyClusters(1, { replicas: 1 });
  await stepUntilSettled(kubernetes, clock, 1);
  const state = { waiting: { reason: 'CrashLoopBackOff' } };
  const server = { name: 'server', image: '', imageID: '', ready: false, restartCount: 9, state };
  const status = { conditions: [], containerStatuses: [server] };
  await kubernetes.api.patch(
    PODS,
    { namespace: 'demo', name: 'c0-0' },
    { body: { status }, subresource: 'status' },
  );
  await clock.advance(10 * MINUTES);
  const [reconciled] = await workInFourMinutes();
  expect(reconciled).toBeLessThanOrEqual(8);
});

it('rarely reconciles a hibernating cluster, and wakes it at once', async () => {
  kubernetes.applyClusters(1);
  await stepUntilSettled(kubernetes, clock, 1);
  const [whileRunning] = await workInFourMinutes();
  expect(whileRunning).toBeGreaterThan(40);
  kubernetes.applyClusters(1, { hibernate: true });
  await clock.advance(MINUTES);
  const [reconciled] = await workInFourMinutes();
  expect(reconciled).toBeLessThanOrEqual(8);
  kubernetes.applyClusters(1, { hibernate: false });
  await clock.advance(10 * SECONDS);
  expect(kubernetes.cluster(0)?.status?.replicas).toBe(3);
});

it('reports a stall at its deadline', async () => {
  kubernetes.failScheduling(NO_NODE);
  kubernetes.applyClusters(1, { updateStrategy: { canaryDeadline: '227s' } });
  await expectAfter(227 * SECONDS, () => kubernetes.condition('Stalled')?.status === 'True');
});

it('rolls back a template that finds no node at its deadline, and reports no lost quorum', async () => {
  const spec = { replicas: 1, updateStrategy: { canaryDeadline: '727s' } };
  kubernetes.enableRevisions();
  kubernetes.applyClusters(1, spec);
  await stepUntilSettled(kubernetes, clock, 1);
  kubernetes.applyClusters(1, { ...spec, pod: { nodeSelector: { pool: 'new' } } });
  await clock.advance(SECONDS);
  kubernetes.failScheduling("1 node(s) didn't match PersistentVolume's node affinity");
  kubernetes.replacePods('c0-0');
  const reason = () => kubernetes.cluster(0)?.status?.failedTemplateReason;
  await expectAfter(727 * SECONDS, () => reason() !== undefined);
  expect(kubernetes.problem(...RECOVERY)).toBe('');
  expect(reason()).toContain('docs/guides/pods.md#moving-to-another-node-pool');
});

it('creates a recovery at its deadline, and then backs off again', async () => {
  kubernetes.applyClusters(1, { disasterRecovery: { quorumLossGracePeriod: '317s' } });
  await stepUntilSettled(kubernetes, clock, 1);
  kubernetes.failScheduling(NO_NODE);
  kubernetes.replacePods('c0-0', 'c0-1', 'c0-2');
  await expectAfter(317 * SECONDS, () => kubernetes.events('RecoveryIncomplete').length > 0);
  await clock.advance(2 * MINUTES);
  const [reconciled] = await workInFourMinutes();
  expect(reconciled).toBeLessThanOrEqual(40);
});

it('notices a corrected Secret within a minute', async () => {
  kubernetes.failScheduling(NO_NODE);
  kubernetes.applyClusters(1, { users: [{ name: 'shop', passwordSecretName: 'own' }] });
  await clock.advance(5 * MINUTES);
  expect(kubernetes.condition('UsersReady')?.reason).toBe('SecretUnusable');
  const data = { password: btoa('a password of enough length') };
  const secret: SecretObject = { metadata: { namespace: 'demo', name: 'own' }, data };
  kubernetes.api.put(SECRETS, secret);
  await clock.advance(MINUTES);
  expect(kubernetes.condition('UsersReady')?.status).toBe('True');
});
