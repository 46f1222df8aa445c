import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { ApiError } from '../../operator/controller/api-error.ts';
import { SECRETS } from '../../operator/resources/resource-types.ts';
import type { FakeKubernetes } from '../support/operator/fake-kubernetes.ts';
import { MEMBERS, UsersRig } from '../support/operator/users-rig.ts';

const SUPPLIED = { a: 'password-a', b: 'password-b', c: 'password-c', d: 'password-d' };
const SOURCES = [
  ['generated passwords', {}],
  ["the user's own Secret", { passwordSecretName: 'mine' }],
] as const;

let rig: UsersRig;
let kubernetes: FakeKubernetes;
/** The requests after which the user's Secret had a password that a member rejects. */
let violations: string[];

beforeEach(() => {
  rig = new UsersRig();
  ({ kubernetes } = rig);
  rig.putSecret('mine', SUPPLIED);
  violations = [];
  kubernetes.afterRequest = ({ verb, type, key }) => {
    if (type === SECRETS) checkPublished(`${verb} ${key?.name ?? ''}`);
    return undefined;
  };
});

afterEach(async () => {
  await rig[Symbol.asyncDispose]();
  expect(violations).toEqual([]);
});

function checkPublished(when: string): void {
  const password = rig.password('shop');
  if (password !== '' && rig.accepting('shop', password).length < 3) violations.push(when);
}

const hashCount = () => rig.file().users[0]?.passwordHashes.length;
const publishedKey = () => kubernetes.cluster(0)?.status?.users?.[0]?.passwordKey;

/** Lets the operator run while the kubelets deliver each change late, to one pod at a time. */
async function runWithSlowKubelets(): Promise<void> {
  for (let step = 0; step < 15; step++) {
    const pod = MEMBERS[step % MEMBERS.length] ?? '';
    await rig.clock.advance(5_000);
    kubernetes.staleUsersFiles.delete(pod);
    rig.freeze(pod);
    checkPublished(`delivery to ${pod}`);
  }
  expect(kubernetes.condition('UsersReady')?.reason).toBe('Applied');
}

describe.each(SOURCES)('a rotation with %s', (_, source) => {
  const withKeys = (...passwordKeys: string[]) => ({
    users: [{ name: 'shop', ...source, passwordKeys }],
  });

  it('publishes the new password after the last member has it, and retires the old one in a second edit', async () => {
    await rig.apply(withKeys('a'));
    const old = rig.password('shop');
    rig.freeze('c0-2');
    await rig.apply(withKeys('a', 'b'), 'Propagating');
    await rig.clock.advance(70_000);
    expect([rig.password('shop'), publishedKey(), hashCount()]).toEqual([old, 'a', 2]);

    kubernetes.staleUsersFiles.clear();
    await rig.waitFor('Applied');
    const next = rig.password('shop');
    expect(next).not.toBe(old);
    expect(publishedKey()).toBe('b');
    expect(rig.accepting('shop', old)).toEqual(MEMBERS);
    expect(kubernetes.events('PasswordRotated')).toHaveLength(1);

    await rig.apply(withKeys('b'));
    expect(rig.accepting('shop', old)).toEqual([]);
    expect(rig.password('shop')).toBe(next);
  });

  it('waits for a member that does not respond', async () => {
    await rig.apply(withKeys('a'));
    kubernetes.members.silent.add('c0-1');
    kubernetes.applyClusters(1, withKeys('a', 'b'));
    await rig.clock.advance(70_000);
    expect(publishedKey()).toBe('a');
    expect(kubernetes.condition('UsersReady')?.message).toContain('c0-1');
  });

  it.each([
    [['a'], ['b']],
    [['a', 'b'], ['a']],
    [
      ['a', 'b'],
      ['b', 'a'],
    ],
    [
      ['a', 'b'],
      ['b', 'c'],
    ],
    [
      ['a', 'b'],
      ['a', 'c'],
    ],
    [
      ['a', 'b'],
      ['c', 'd'],
    ],
  ])('never publishes a rejected password between %j and %j', async (from, to) => {
    await rig.apply(withKeys(...from));
    rig.freeze(...MEMBERS);
    kubernetes.applyClusters(1, withKeys(...to));
    await runWithSlowKubelets();
    expect([publishedKey(), hashCount()]).toEqual([to.at(-1), to.length]);
  });

  // The two edits take five writes.
  it.each([1, 2, 3, 4, 5])('continues after a crash that follows write %d', async (crashAt) => {
    await rig.apply(withKeys('a'));
    const old = rig.password('shop');
    const check = kubernetes.afterRequest;
    const down = new ApiError('the operator has crashed', { code: 0 });
    let writes = 0;
    kubernetes.afterRequest = (request) => {
      check(request);
      if (request.type !== SECRETS || request.verb === 'get' || ++writes !== crashAt) return;
      kubernetes.beforeRequest = () => down;
      return down;
    };
    const edit = async (...keys: string[]): Promise<void> => {
      rig.freeze(...MEMBERS);
      kubernetes.applyClusters(1, withKeys(...keys));
      await rig.clock.advance(1_000);
      kubernetes.staleUsersFiles.clear();
      await rig.clock.advance(6_000);
      await rig.restartOperator();
      kubernetes.beforeRequest = () => undefined;
      await rig.waitFor('Applied');
    };
    await edit('a', 'b');
    expect(rig.accepting('shop', old)).toEqual(MEMBERS);
    await edit('b');
    expect([publishedKey(), hashCount(), writes]).toEqual(['b', 1, 5]);
  });
});

describe("a change of the user's own Secret", () => {
  const withKeys = (...passwordKeys: string[]) => ({
    users: [{ name: 'shop', passwordSecretName: 'mine', passwordKeys }],
  });

  it.each([[['b']], [['a', 'b']]])('replaces that password of %j', async (keys) => {
    await rig.apply(withKeys(...keys));
    rig.freeze(...MEMBERS);
    rig.putSecret('mine', { ...SUPPLIED, b: 'changed' });
    await rig.clock.advance(60_000);
    await runWithSlowKubelets();
    expect([rig.password('shop'), hashCount()]).toEqual(['changed', keys.length]);
    expect(rig.accepting('shop', SUPPLIED.b)).toEqual([]);
  });

  it('is not needed to retire a password', async () => {
    await rig.apply(withKeys('a', 'b'));
    rig.removeSecret('mine');
    await rig.apply(withKeys('b'), 'SecretUnusable');
    expect(rig.accepting('shop', SUPPLIED.a)).toEqual([]);
  });
});
