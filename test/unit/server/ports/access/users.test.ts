import { describe, expect, it } from '@jest/globals';
import { createHook } from 'node:async_hooks';
import { KEYSPACE_NAME_BYTES_MAX } from '../../../../../common/model/keyspace.ts';
import { hashPassword, type UsersFile } from '../../../../../common/security/users-file.ts';
import type { Identity } from '../../../../../server/ports/access/identity.ts';
import type { Users } from '../../../../../server/ports/access/users.ts';
import { PASSWORD_CALLER, PLAINTEXT_CALLER } from '../../../../../server/ports/tls/caller-role.ts';
import { ManualClock } from '../../../../support/manual-clock.ts';
import { usersFileOf, usersWith } from '../../../../support/processes/users.ts';

const SHOP = { name: 'shop', password: 'right' };
const STOCK = { name: 'stock', password: 'right' };

function logIn(users: Users, user: string, password: string, host = 'a') {
  return new Promise<Identity | undefined>((resolve) => {
    users.logIn({ user, password }, host, resolve);
  });
}

function enforce(users: Users, file: UsersFile) {
  return new Promise<void>((resolve) => {
    users.replace(file, resolve);
  });
}

/** Returns how many hashes `work` computes in the thread pool, and how many at once. */
async function hashingOf(work: () => Promise<unknown>) {
  const running = new Set<number>();
  const seen = { total: 0, concurrent: 0 };
  const hook = createHook({
    init: (id, type) => {
      if (type !== 'PBKDF2REQUEST') return;
      seen.total++;
      seen.concurrent = Math.max(seen.concurrent, running.add(id).size);
    },
    before: (id) => void running.delete(id),
  }).enable();
  await work().finally(() => hook.disable());
  return seen;
}

describe('a login', () => {
  it('needs the password of that user', async () => {
    const users = await usersWith(new ManualClock(), [SHOP, { name: 'certified' }]);
    expect(await logIn(users, 'shop', 'right')).toMatchObject({ keyspace: 'shop' });
    for (const [user, password] of [
      ['shop', 'Right'],
      ['shop', 'right\0'],
      ['sho', 'pright'],
      ['certified', ''],
      ['absent', 'right'],
    ] as const) {
      expect(await logIn(users, user, password)).toBeUndefined();
    }
  });

  it('accepts user:password as the password of default, whose own may contain a colon', async () => {
    const longest = { name: 'n'.repeat(KEYSPACE_NAME_BYTES_MAX), password: 'p'.repeat(512) };
    const own = { name: 'default', password: 'shop:other' };
    const users = await usersWith(new ManualClock(), [SHOP, STOCK, longest, own]);
    const token = `${longest.name}:${longest.password}`;
    expect(await logIn(users, 'default', 'shop:right')).toMatchObject({ user: 'shop' });
    expect(await logIn(users, 'default', 'shop:other')).toMatchObject({ user: 'default' });
    expect(await logIn(users, 'default', token)).toMatchObject({ user: longest.name });
    expect(await logIn(users, 'default', `${token}p`)).toBeUndefined();
    expect(await logIn(users, 'stock', 'shop:right')).toBeUndefined();
  });

  it('hashes a right password only once, even for concurrent logins', async () => {
    const users = await usersWith(new ManualClock(), [SHOP]);
    const logins = () =>
      Promise.all(['a', 'b', 'c'].map((at) => logIn(users, 'shop', 'right', at)));
    expect(await hashingOf(logins)).toMatchObject({ total: 1 });
    expect(await hashingOf(logins)).toMatchObject({ total: 0 });
  });

  it('takes the same steps for a wrong password of any name, one at a time', async () => {
    const passwordHashes = await Promise.all(['old', 'new'].map(hashPassword));
    const users = await usersWith(new ManualClock(), [
      SHOP,
      { name: 'two', passwordHashes },
      { name: 'none' },
    ]);
    for (const name of ['shop', 'two', 'none', 'absent', 'Not a name']) {
      const guesses = () => Promise.all(['a', 'b'].map((at) => logIn(users, name, 'wrong', at)));
      expect(await hashingOf(guesses)).toEqual({ total: 6, concurrent: 1 });
    }
  });

  it('does not wait for all the guesses of another address', async () => {
    const users = await usersWith(new ManualClock(), [SHOP]);
    const order: string[] = [];
    const guesses = ['u', 'v', 'w', 'x', 'y'].map((name) =>
      logIn(users, name, 'wrong').then(() => order.push(name)),
    );
    await Promise.all([
      ...guesses,
      logIn(users, 'shop', 'right', 'b').then(() => order.push('shop')),
    ]);
    expect(order).toEqual(['u', 'v', 'shop', 'w', 'x', 'y']);
  });

  it('waits, even with a known password, only after guesses for its user from its address', async () => {
    const clock = new ManualClock();
    const users = await usersWith(clock, [SHOP, STOCK]);
    await logIn(users, 'shop', 'right', 'b');
    // A guess counts even if its sender does not wait for the result.
    for (let count = 0; count < 21; count++) {
      users.logIn({ user: 'shop', password: String(count) }, 'a', () => undefined).cancel();
    }
    let identity: Identity | undefined;
    const login = users.logIn(
      { user: 'shop', password: 'right' },
      'a',
      (result) => (identity = result),
    );
    expect(await logIn(users, 'stock', 'right', 'a')).toBeDefined();
    expect(await logIn(users, 'shop', 'right', 'b')).toBeDefined();
    expect([login.isThrottled(), identity]).toEqual([true, undefined]);
    await clock.advance(100);
    expect(identity).toMatchObject({ user: 'shop' });
  });

  it('fails if the password is retired while it is being hashed', async () => {
    const users = await usersWith(new ManualClock(), [SHOP]);
    const next = await usersFileOf([{ ...SHOP, password: 'next' }]);
    const login = logIn(users, 'shop', 'right');
    users.replace(next);
    expect(await login).toBeUndefined();
  });
});

describe('a new users file', () => {
  it.each([
    ['removes the user', [], true],
    ['changes its keyspace', [{ ...SHOP, keyspace: 'other' }], true],
    ['changes its access', [{ ...SHOP, access: 'ReadOnly' }], true],
    ['changes its password', [{ ...SHOP, password: 'next' }], true],
    ['removes its passwords', [{ name: 'shop' }], true],
    ['hashes its password again, with limits', [{ ...SHOP, limits: { connections: 1 } }], false],
  ] as const)('that %s revokes an identity: %j, %s', async (_change, next, isRevoked) => {
    const users = await usersWith(new ManualClock(), [SHOP]);
    const identity = await logIn(users, 'shop', 'right');
    await enforce(users, await usersFileOf(next));
    expect(identity?.isRevoked).toBe(isRevoked);
  });

  it('revokes only the retired password, in each of its forms', async () => {
    const passwordHashes = await Promise.all(['old', 'new'].map(hashPassword));
    const users = await usersWith(new ManualClock(), [{ name: 'shop', passwordHashes }]);
    const identities = [
      await logIn(users, 'shop', 'old'),
      await logIn(users, 'default', 'shop:old'),
      await logIn(users, 'shop', 'new'),
      users.withoutPassword({ ...PASSWORD_CALLER, certificateNames: ['shop'] }),
    ];
    await enforce(users, await usersFileOf([{ ...SHOP, password: 'new' }]));
    expect(identities.map((each) => each?.isRevoked)).toEqual([true, true, false, false]);
  });

  it.each([
    ['right', false],
    ['next', true],
  ])('that overtakes the check of another, with %s, revokes: %s', async (password, isRevoked) => {
    const users = await usersWith(new ManualClock(), [SHOP]);
    const identity = await logIn(users, 'shop', 'right');
    const [first, second] = [await usersFileOf([SHOP]), await usersFileOf([{ ...SHOP, password }])];
    users.replace(first);
    const login = logIn(users, 'shop', 'right');
    await enforce(users, second);
    expect(identity?.isRevoked).toBe(isRevoked);
    expect(await login).toBe(isRevoked ? undefined : identity);
  });

  it('retires a known password', async () => {
    const users = await usersWith(new ManualClock(), [SHOP]);
    await logIn(users, 'shop', 'right');
    users.replace(await usersFileOf([{ ...SHOP, password: 'next' }]));
    expect(await logIn(users, 'shop', 'right')).toBeUndefined();
  });

  it('opens and closes the keyspace default, but not to TLS without a certificate', async () => {
    const users = await usersWith(new ManualClock(), []);
    expect(users.withoutPassword(PLAINTEXT_CALLER)).toBeUndefined();
    users.replace(await usersFileOf([], true));
    const anonymous = users.withoutPassword(PLAINTEXT_CALLER);
    expect(anonymous).toMatchObject({ keyspace: 'default', isRevoked: false });
    expect(users.withoutPassword(PASSWORD_CALLER)).toBeUndefined();
    users.replace(await usersFileOf([]));
    expect(anonymous?.isRevoked).toBe(true);
  });
});
