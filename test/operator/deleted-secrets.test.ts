// The Secrets of a running cluster are deleted by label, with and without a restart of the operator.
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { ATOMIC_CLUSTER } from '../../operator/api/atomic-cluster.ts';
import { ANNOTATIONS } from '../../operator/api/names.ts';
import { ApiError } from '../../operator/controller/api-error.ts';
import { DISRUPTION_BUDGETS, SECRETS } from '../../operator/resources/resource-types.ts';
import { MEMBERS, UsersRig } from '../support/operator/users-rig.ts';

const CLUSTER = { namespace: 'demo', name: 'c0' };
const NAMES = ['c0-users', 'c0-users-state', 'c0-user-default'];

let rig: UsersRig;

beforeEach(async () => {
  rig = new UsersRig();
  await rig.apply({});
});

afterEach(() => rig[Symbol.asyncDispose]());

const secrets = () => NAMES.map((name) => rig.kubernetes.secret(name));
const budget = () => rig.kubernetes.api.peek(DISRUPTION_BUDGETS, CLUSTER);

/** A kubelet keeps the files of a deleted Secret. */
function deleteAll(): void {
  rig.freeze(...MEMBERS);
  for (const { metadata } of rig.kubernetes.api.peekAll(SECRETS)) rig.removeSecret(metadata.name);
}

async function renew(value: string): Promise<void> {
  const body = { metadata: { annotations: { [ANNOTATIONS.renewPasswords]: value } } };
  await rig.kubernetes.api.patch(ATOMIC_CLUSTER, CLUSTER, { body });
  rig.kubernetes.staleUsersFiles.clear();
  await rig.clock.advance(30_000);
  await rig.waitFor('Applied');
}

it('restores them from memory, and names the procedure for a leak', async () => {
  const before = secrets();
  deleteAll();
  await rig.clock.advance(20_000);
  expect(secrets()).toEqual(before);
  expect(rig.kubernetes.events('SecretRestored')[0]?.note).toContain(ANNOTATIONS.renewPasswords);
});

it.each(NAMES)('restores %s from the others after a restart', async (name) => {
  const password = rig.password('default');
  rig.removeSecret(name);
  await rig.restartOperator();
  await rig.clock.advance(20_000);
  expect(rig.password('default')).toBe(password);
  expect(rig.accepting('default', password)).toEqual(MEMBERS);
  expect(rig.kubernetes.events('SecretRestored')).toHaveLength(1);
});

it('replaces the passwords once for each value of the annotation', async () => {
  const old = rig.password('default');
  await renew('1');
  const renewed = rig.password('default');
  expect([rig.accepting('default', old), rig.accepting('default', renewed)]).toEqual([[], MEMBERS]);
  await rig.restartOperator();
  await renew('1');
  expect(rig.password('default')).toBe(renewed);
});

it('stalls and blocks evictions after a restart, until a fresh request', async () => {
  await renew('1');
  deleteAll();
  await rig.restartOperator();
  await rig.clock.advance(30_000);
  expect(secrets()).toEqual([undefined, undefined, undefined]);
  expect(rig.kubernetes.condition('Stalled')).toMatchObject({
    reason: 'SecretLost',
    message: expect.stringMatching(/restarts, backups and ranges.*renew-passwords=/),
  });
  expect(budget()).toHaveProperty('spec.minAvailable', 3);
  await renew('2');
  expect(rig.accepting('default', rig.password('default'))).toEqual(MEMBERS);
  expect(budget()).toHaveProperty('spec.minAvailable', 2);
});

it('allows no eviction after a failed reconciliation either', async () => {
  deleteAll();
  await rig.restartOperator();
  await rig.clock.advance(30_000);
  const closed = budget();
  expect(closed).toHaveProperty('spec.minAvailable', 3);
  const { kubernetes } = rig;
  kubernetes.beforeRequest = ({ type }) =>
    type === SECRETS ? new ApiError('the connection was reset', { code: 0 }) : undefined;
  await rig.clock.advance(20_000);
  expect(kubernetes.condition('Stalled')?.status).toBe('Unknown');
  kubernetes.beforeRequest = () => undefined;
  await rig.clock.advance(60_000);
  expect(kubernetes.condition('Stalled')?.reason).toBe('SecretLost');
  expect(budget()?.metadata.generation).toBe(closed?.metadata.generation);
});

it('allows no eviction after a pause either', async () => {
  deleteAll();
  await rig.restartOperator();
  await rig.clock.advance(30_000);
  const closed = budget();
  expect(closed).toHaveProperty('spec.minAvailable', 3);
  for (const paused of [true, false]) {
    rig.kubernetes.applyClusters(1, { paused });
    await rig.clock.advance(20_000);
  }
  expect(rig.kubernetes.condition('Stalled')?.reason).toBe('SecretLost');
  expect(budget()?.metadata.generation).toBe(closed?.metadata.generation);
});

it('gives Secrets only the labels of commonMetadata', async () => {
  await rig.apply({ commonMetadata: { labels: { team: 'a' }, annotations: { copy: 'all' } } });
  for (const { metadata } of rig.kubernetes.api.peekAll(SECRETS))
    expect([metadata.labels?.['team'], metadata.annotations?.['copy']]).toEqual(['a', undefined]);
});
