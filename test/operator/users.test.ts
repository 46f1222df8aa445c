import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { ATOMIC_CLUSTER } from '../../operator/api/atomic-cluster.ts';
import { commonLabels } from '../../operator/api/names.ts';
import { ApiError } from '../../operator/controller/api-error.ts';
import { EVENTS } from '../../operator/controller/event-recorder.ts';
import { PODS, SECRETS, STATEFUL_SETS } from '../../operator/resources/resource-types.ts';
import { TestAuthority } from '../../scripts/certificate-authority.ts';
import { until } from '../../scripts/until.ts';
import { chainOf } from '../support/network/certificate-chains.ts';
import type { FakeKubernetes } from '../support/operator/fake-kubernetes.ts';
import { MEMBERS, UsersRig } from '../support/operator/users-rig.ts';

const MINUTE_MS = 60_000;
const CLUSTER = { namespace: 'demo', name: 'c0' };
const SHOP = { name: 'shop' };
const OWN = { name: 'own', passwordSecretName: 'mine' };
const PASSWORD = 'pä:ss/w@rd of this test';

let rig: UsersRig;
let kubernetes: FakeKubernetes;

beforeEach(() => {
  rig = new UsersRig();
  ({ kubernetes } = rig);
});

afterEach(() => rig[Symbol.asyncDispose]());

const secretWrites = () => kubernetes.api.writes.filter(({ type }) => type === SECRETS);
const statusOf = (user: string) =>
  kubernetes.cluster(0)?.status?.users?.find(({ name }) => name === user);

function expectToWork(user: string, password = rig.password(user)): void {
  expect(rig.accepting(user, password)).toEqual(MEMBERS);
}

describe('a cluster with an empty spec', () => {
  it('is closed, and has the user default with a Secret for both ports', async () => {
    await rig.apply({});
    const password = rig.password('default');
    expect(password).toMatch(/^[0-9a-f]{48}$/);
    expect(kubernetes.secret('c0-user-default')).toEqual({
      url: `atomicraft://default:${password}@c0.demo.svc:8100`,
      username: 'default',
      password,
      'password-key': 'password',
      host: 'c0.demo.svc',
      port: '6379',
      uri: `redis://default:${password}@c0.demo.svc:6379`,
      'grpc-uri': `atomicraft://default:${password}@c0.demo.svc:8100`,
    });
    expect(rig.file()).toMatchObject({
      allowAnonymous: false,
      users: [{ name: 'default', keyspace: 'default', access: 'ReadWrite' }],
    });
    expectToWork('default');
    expect(kubernetes.cluster(0)?.status?.users).toEqual([
      { name: 'default', secretName: 'c0-user-default', passwordKey: 'password' },
    ]);
  });

  it('writes no Secret again, even after a restart of the operator', async () => {
    await rig.apply({});
    const { length } = secretWrites();
    await rig.restartOperator();
    await rig.clock.advance(6 * MINUTE_MS);
    expect(secretWrites()).toHaveLength(length);
  });
});

describe('spec.users', () => {
  it('reaches the members without a change of the pods or the other users', async () => {
    await rig.apply({ users: [SHOP] });
    const workload = () => [PODS, STATEFUL_SETS].map((type) => kubernetes.api.peekAll(type));
    const [before, hashes] = [workload(), rig.file().users[0]?.passwordHashes];
    const reports = { name: 'reports', keyspace: 'shop', access: 'ReadOnly' };
    const limited = { ...SHOP, limits: { memory: '64Mi', connections: 200 } };
    await rig.apply({ allowAnonymous: true, users: [limited, reports] });
    expect(rig.file()).toMatchObject({
      allowAnonymous: true,
      users: [
        { ...SHOP, passwordHashes: hashes, limits: { memoryBytes: 2 ** 26, connections: 200 } },
        reports,
      ],
    });
    expectToWork('reports');
    expect(workload()).toEqual(before);
  });

  it("creates a new user's Secret only when every member has the user", async () => {
    await rig.apply({ users: [] });
    rig.freeze('c0-1');
    await rig.apply({ users: [SHOP] }, 'Propagating');
    await rig.clock.advance(2 * MINUTE_MS);
    expect(kubernetes.condition('UsersReady')?.message).toContain('waiting for c0-1 to report');
    expect(kubernetes.secret('c0-user-shop')).toBeUndefined();
    kubernetes.staleUsersFiles.clear();
    await rig.clock.advance(6_000);
    expectToWork('shop');
  });

  it('deletes the Secret and the password of a removed user, and retries a failure', async () => {
    await rig.apply({ users: [SHOP] });
    const password = rig.password('shop');
    kubernetes.beforeRequest = ({ verb }) =>
      verb === 'delete' ? new ApiError('denied', { code: 403 }) : undefined;
    await rig.apply({ users: [] }, 'SecretUnusable');
    expect(rig.file().users).toEqual([]);
    expect(JSON.stringify(kubernetes.secret('c0-users-state'))).not.toContain(password);
    await rig.restartOperator();
    kubernetes.beforeRequest = () => undefined;
    await rig.waitFor('Applied');
    expect(kubernetes.secret('c0-user-shop')).toBeUndefined();
    expect(kubernetes.secret('c0-users-state')).toEqual({ 'passwords.json': '{}' });
  });

  it('revokes all passwords of a user without keys, even while a member lags', async () => {
    await rig.apply({ users: [SHOP] });
    rig.freeze('c0-2');
    await rig.apply({ users: [{ ...SHOP, passwordKeys: [] }] }, 'Propagating');
    expect(rig.file().users).toMatchObject([{ name: 'shop', passwordHashes: [] }]);
    expect(kubernetes.secret('c0-user-shop')).toBeUndefined();
  });

  it('is not applied, nor reported as applied, while the cluster is paused', async () => {
    await rig.apply({});
    await rig.apply({ paused: true, users: [SHOP] }, 'Unknown');
    expect(rig.file().users).toMatchObject([{ name: 'default' }]);
  });

  it('is applied during hibernation, so that the members wake up with it', async () => {
    await rig.apply({});
    kubernetes.applyClusters(1, { hibernate: true, users: [SHOP] });
    await rig.clock.advance(20_000);
    expect(kubernetes.condition('Ready')).toMatchObject({ status: 'True', reason: 'Hibernated' });
    expect(kubernetes.condition('UsersReady')?.message).toContain('the members will start with');
    const password = rig.password('shop');
    await rig.apply({ users: [SHOP] });
    expectToWork('shop', password);
  });

  it("shows passwords only in the users' Secrets and the operator's own", async () => {
    rig.putSecret('mine', { password: 'supplied-by-the-test', next: 'has-a-line-break\n' });
    const users = [SHOP, { ...OWN, passwordKeys: ['password', 'next'] }];
    await rig.apply({ users }, 'SecretUnusable');
    const objects = [ATOMIC_CLUSTER, EVENTS, PODS].map((type) => kubernetes.api.peekAll(type));
    const visible = JSON.stringify([objects, kubernetes.secret('c0-users'), rig.logger]);
    for (const password of [rig.password('shop'), 'supplied-by', 'has-a-line-break']) {
      expect(visible).not.toContain(password);
    }
  });
});

describe('memory limits beyond the budget of a member', () => {
  const limited = (memory: string) => ({ ...SHOP, limits: { memory } });
  const limitMib = () => (rig.file().users[0]?.limits.memoryBytes ?? 0) / 2 ** 20;
  // The budget is 44 MiB.
  const pod = { resources: { limits: { memory: '256Mi' } } };

  it.each([{ pod }, { raft: { memoryBudgetMiB: 44 } }])(
    'are reported and held back, while other changes are applied: %j',
    async (spec) => {
      await rig.apply({ ...spec, users: [limited('44Mi'), { name: 'old' }] });
      await rig.apply({ ...spec, users: [limited('45Mi'), { name: 'new' }] }, 'LimitsRejected');
      await rig.clock.advance(6_000);
      expect(kubernetes.condition('UsersReady')?.message).toContain('their previous limits');
      expect(limitMib()).toBe(44);
      expect(rig.file().users.map(({ name }) => name)).toEqual(['shop', 'new']);
      expectToWork('new');
    },
  );

  it('are rejected if they exceed the budget that pods without a memory limit report', async () => {
    kubernetes.members.memoryBudgetBytes = 100 << 20;
    await rig.apply({ users: [limited('64Mi')] });
    await rig.apply({ users: [limited('64Gi'), { name: 'new' }] }, 'LimitsRejected');
    await rig.clock.advance(6_000);
    expect(limitMib()).toBe(64);
    expectToWork('new');
  });

  it('wait for the pods that get more memory in the same edit', async () => {
    await rig.apply({ pod, users: [limited('44Mi')] });
    const larger = { resources: { limits: { memory: '1Gi' } } };
    await rig.apply({ pod: larger, users: [limited('200Mi')] }, 'LimitsRejected');
    for (const name of MEMBERS) kubernetes.api.remove(PODS, { ...CLUSTER, name });
    await rig.clock.advance(6_000);
    expect(limitMib()).toBe(200);
  });

  it('keep the pods from getting less memory, and stay active', async () => {
    await rig.apply({ users: [limited('64Mi')] });
    const template = () => kubernetes.api.peek(STATEFUL_SETS, CLUSTER);
    const before = template();
    kubernetes.applyClusters(1, { pod, users: [limited('64Mi')] });
    await rig.clock.advance(20_000);
    expect(limitMib()).toBe(64);
    expect(template()).toEqual(before);
    expect(kubernetes.condition('Stalled')).toMatchObject({
      reason: 'SpecInvalid',
      message: expect.stringContaining('add up to'),
    });
    await rig.apply({ pod, users: [limited('44Mi')] });
    expect(template()).not.toEqual(before);
  });

  it('keep a new cluster from starting without them', async () => {
    kubernetes.applyClusters(1, { pod, users: [limited('64Mi')] });
    await rig.clock.advance(20_000);
    expect(kubernetes.api.peek(STATEFUL_SETS, CLUSTER)).toBeUndefined();
    expect(kubernetes.condition('Stalled')?.reason).toBe('SpecInvalid');
  });

  it('are dropped if an admission controller gives a pod too little memory to start', async () => {
    await rig.apply({ users: [limited('64Mi')] });
    const body = { spec: { containers: [{ name: 'server', ...pod }] } };
    await kubernetes.api.patch(PODS, { ...CLUSTER, name: 'c0-1' }, { body });
    await rig.waitFor('LimitsRejected');
    expect(kubernetes.condition('UsersReady')?.message).toContain('have no limits');
    expect(limitMib()).toBe(0);
  });

  it('are reported together with a lagging member and an unusable Secret', async () => {
    await rig.apply({ pod, users: [limited('44Mi'), { name: 'old' }] });
    rig.freeze('c0-1');
    await rig.apply({ pod, users: [limited('45Mi')] }, 'LimitsRejected');
    expect(kubernetes.condition('UsersReady')?.message).toMatch(/c0-1.*add up to/);
    await rig.apply({ pod, users: [limited('45Mi'), OWN] }, 'SecretUnusable');
    expect(kubernetes.condition('UsersReady')?.message).toMatch(/c0-1.*add up to.*user own/);
  });
});

describe("a user's Secret", () => {
  it('has no Redis address while that port is disabled', async () => {
    await rig.apply({});
    await rig.apply({ resp: { enabled: false } });
    const keys = Object.keys(kubernetes.secret('c0-user-default') ?? {});
    expect(keys.sort()).toEqual([
      'grpc-uri',
      'host',
      'password',
      'password-key',
      'url',
      'username',
    ]);
  });

  it('has TLS addresses and the CA, which it keeps while the certificate is missing', async () => {
    const authority = await TestAuthority.create('CA');
    const { cert, key } = await authority.issue({ names: ['*.c0-peer.demo.svc'] });
    rig.putSecret('members', { 'tls.crt': cert, 'tls.key': key, 'ca.crt': authority.cert });
    await rig.apply({ tls: { secretName: 'members' } });
    const secret = kubernetes.secret('c0-user-default');
    expect(secret).toMatchObject({
      uri: expect.stringMatching(/^rediss:/),
      'grpc-uri': expect.stringMatching(
        /^atomicrafts:.*:8100\?serverNames=\*\.c0-peer\.demo\.svc$/,
      ),
      'ca.crt': authority.cert,
    });
    rig.removeSecret('members');
    await rig.restartOperator();
    await rig.clock.advance(20_000);
    expect(kubernetes.secret('c0-user-default')).toEqual(secret);

    // The new operator does not know whether the members still present the first CA's certificate.
    const next = await chainOf(['*.c0-peer.demo.svc'], [{}, {}]);
    rig.putSecret('members', { 'tls.crt': next.cert, 'tls.key': next.key, 'ca.crt': next.ca });
    const trusted = () => kubernetes.secret('c0-user-default')?.['ca.crt'] ?? '';
    await until(async () => {
      await rig.clock.advance(200);
      return trusted().includes(next.ca.trim());
    });
    expect(trusted()).toContain(authority.cert);
  });

  it("lets our client accept a public certificate for the Service's name", async () => {
    const { cert, key, ca } = await chainOf(['*.c0-peer.demo.svc'], [{}, {}]);
    rig.putSecret('members', { 'tls.crt': cert, 'tls.key': key, 'ca.crt': ca });
    await rig.apply({ tls: { secretName: 'members', publicSecretName: 'public' } });
    const { searchParams } = new URL(kubernetes.secret('c0-user-default')?.['grpc-uri'] ?? '');
    expect(searchParams.get('serverNames')).toBe('*.c0-peer.demo.svc,c0.demo.svc');
  });

  it('keeps its plaintext addresses while a member does not accept TLS', async () => {
    await rig.apply({});
    kubernetes.applyClusters(1, { tls: { secretName: 'missing' } });
    await rig.clock.advance(20_000);
    expect(kubernetes.secret('c0-user-default')?.['uri']).toMatch(/^redis:/);
  });
});

describe('a deleted Secret of the operator', () => {
  it.each(['c0-user-shop', 'c0-users', 'c0-users-state'])(
    'is restored with the same password: %s',
    async (name) => {
      await rig.apply({ users: [SHOP] });
      const before = kubernetes.secret('c0-user-shop');
      rig.removeSecret(name);
      await rig.clock.advance(6 * MINUTE_MS);
      expect(kubernetes.secret(name)).toBeDefined();
      expect(kubernetes.secret('c0-user-shop')).toEqual(before);
      expectToWork('shop');
    },
  );

  it('is restored with the password in use while a rotation waits for a member', async () => {
    await rig.apply({ users: [SHOP] });
    const before = kubernetes.secret('c0-user-shop');
    rig.freeze('c0-1');
    await rig.apply({ users: [{ ...SHOP, passwordKeys: ['password', 'next'] }] }, 'Propagating');
    rig.removeSecret('c0-user-shop');
    await rig.clock.advance(2 * MINUTE_MS);
    expect(kubernetes.secret('c0-user-shop')).toEqual(before);
  });
});

describe("a user's own password Secret", () => {
  it('supplies the password, which the URIs encode', async () => {
    rig.putSecret('mine', { password: PASSWORD });
    await rig.apply({ users: [OWN] });
    expectToWork('own', PASSWORD);
    const url = new URL(kubernetes.secret('c0-user-own')?.['uri'] ?? '');
    expect([decodeURIComponent(url.password), url.hostname]).toEqual([PASSWORD, 'c0.demo.svc']);
    expect(secretWrites().map(({ key }) => key?.name)).not.toContain('mine');
  });

  it.each([
    ['does not exist: create it', undefined],
    ['add it, or correct passwordKeys', { other: PASSWORD }],
    ['has 0 bytes', { password: '' }],
    ['has 513 bytes', { password: 'x'.repeat(513) }],
    ['line break', { password: `${PASSWORD}\n` }],
  ])('affects only that user until it is corrected: %s', async (problem, values) => {
    if (values !== undefined) rig.putSecret('mine', values);
    await rig.apply({ users: [OWN, SHOP] }, 'SecretUnusable');
    expect(statusOf('own')).toEqual({ name: 'own', message: expect.stringContaining(problem) });
    expect(kubernetes.events('SecretUnusable')).toHaveLength(1);
    expect(rig.file().users[0]?.passwordHashes).toEqual([]);
    expectToWork('shop');
    rig.putSecret('mine', { password: PASSWORD });
    await rig.clock.advance(25_000);
    expect(kubernetes.condition('UsersReady')?.reason).toBe('Applied');
    expect(rig.password('own')).toBe(PASSWORD);
  });

  it('is reported after its deletion, and the password continues to work', async () => {
    rig.putSecret('mine', { password: PASSWORD });
    await rig.apply({ users: [OWN] });
    rig.removeSecret('mine');
    await rig.clock.advance(MINUTE_MS + 6_000);
    expect(statusOf('own')?.message).toContain('mine does not exist');
    expectToWork('own', PASSWORD);
  });
});

describe('a lasting problem of one user', () => {
  it('causes one event, even if the status has to shorten its message', async () => {
    const denied = new ApiError('denied by a webhook:\n'.repeat(100), { code: 400 });
    kubernetes.beforeRequest = ({ verb, key }) =>
      verb === 'create' && key?.name === 'c0-user-shop' ? denied : undefined;
    await rig.apply({ users: [SHOP] }, 'SecretUnusable');
    const { length } = kubernetes.api.writes.filter(({ type }) => type === EVENTS);
    await rig.clock.advance(MINUTE_MS);
    expect(kubernetes.api.writes.filter(({ type }) => type === EVENTS)).toHaveLength(length);
  });

  it('causes about two reads a second with the most users', async () => {
    const others = Array.from({ length: 99 }, (_, at) => ({ name: `user-${String(at)}` }));
    await rig.apply({ users: [OWN, ...others] }, 'SecretUnusable');
    const reads = () => kubernetes.api.requests.filter(({ type }) => type === SECRETS).length;
    const before = reads();
    await rig.clock.advance(2 * MINUTE_MS);
    expect(reads() - before).toBeLessThanOrEqual(240);
  });
});

describe('a failing read', () => {
  const names = ['mine', 'c0-user-own', 'c0-users', 'c0-users-state'];

  it.each(names.flatMap((name) => [0, 403, 503].map((code) => [name, code] as const)))(
    'of %s with the status %d changes no Secret',
    async (name, code) => {
      rig.putSecret('mine', { password: PASSWORD });
      await rig.apply({ users: [OWN, SHOP] });
      const { length } = secretWrites();
      kubernetes.beforeRequest = ({ key }) =>
        key?.name === name ? new ApiError('failed', { code }) : undefined;
      await rig.restartOperator();
      await rig.clock.advance(15_000);
      expect(kubernetes.condition('UsersReady')?.status).not.toBe('True');
      kubernetes.beforeRequest = () => undefined;
      await rig.waitFor('Applied');
      expect(secretWrites()).toHaveLength(length);
    },
  );
});

describe('a Secret that the operator did not create', () => {
  const FOREIGN = { password: 'of-another-application' };

  it.each([{}, { labels: commonLabels('c0') }])(
    "is neither used, changed nor deleted as a user's Secret: %j",
    async (metadata) => {
      rig.putSecret('c0-user-other', FOREIGN, metadata);
      await rig.apply({ users: [{ name: 'other' }, SHOP] }, 'SecretUnusable');
      expect(statusOf('other')?.message).toContain('does not belong to this cluster');
      expect(rig.accepting('other', FOREIGN.password)).toEqual([]);
      expectToWork('shop');
      await rig.apply({ users: [SHOP] });
      expect(secretWrites().map(({ key }) => key?.name)).not.toContain('c0-user-other');
    },
  );

  it.each(['c0-users', 'c0-users-state'])('keeps the pods from starting: %s', async (name) => {
    rig.putSecret(name, FOREIGN, { labels: commonLabels('c0') });
    kubernetes.applyClusters(1, {});
    await rig.clock.advance(30_000);
    expect(kubernetes.condition('Stalled')?.reason).toBe('ForeignObject');
    expect(kubernetes.api.peek(STATEFUL_SETS, CLUSTER)).toBeUndefined();
    expect(kubernetes.secret(name)).toEqual(FOREIGN);
    rig.removeSecret(name);
    await rig.waitFor('Applied');
  });

  it('keeps further pods from starting if it has replaced the users file', async () => {
    await rig.apply({});
    const file = kubernetes.secret('c0-users') ?? {};
    rig.removeSecret('c0-users');
    rig.putSecret('c0-users', file);
    await rig.clock.advance(6 * MINUTE_MS);
    kubernetes.applyClusters(1, { replicas: 5 });
    await rig.clock.advance(MINUTE_MS);
    expect(kubernetes.condition('Stalled')?.reason).toBe('ForeignObject');
    expect(kubernetes.api.peekAll(PODS)).toHaveLength(3);
  });
});

it('keeps the passwords of a cluster that is recreated after it orphaned its objects', async () => {
  await rig.apply({});
  const password = rig.password('default');
  kubernetes.api.remove(ATOMIC_CLUSTER, CLUSTER, 'Orphan');
  await rig.apply({});
  expectToWork('default', password);
});
