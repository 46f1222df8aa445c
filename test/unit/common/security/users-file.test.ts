import { describe, expect, it } from '@jest/globals';
import {
  checkLimitSum,
  formatUsersFile,
  hashPassword,
  keyspaceLimitsOf,
  parseUsersFile,
  usersRevisionOf,
  verifyPassword,
} from '../../../../common/security/users-file.ts';

const parse = (...users: unknown[]) => parseUsersFile(JSON.stringify({ users }));
const limited = (name: string, keyspace: string, memoryBytes: number) => ({
  name,
  keyspace,
  limits: { memoryBytes },
});

describe('a users file', () => {
  it('is closed, and gives a user its own keyspace, by default', () => {
    expect(parse({ name: 'shop' })).toEqual({
      allowAnonymous: false,
      users: [
        { name: 'shop', keyspace: 'shop', access: 'ReadWrite', passwordHashes: [], limits: {} },
      ],
    });
  });

  it('is parsed as it was formatted, and has another revision after a change', async () => {
    const file = parse({ name: 'shop', passwordHashes: [await hashPassword('secret')] });
    const text = formatUsersFile(file);
    expect(parseUsersFile(text)).toEqual(file);
    const opened = formatUsersFile({ ...file, allowAnonymous: true });
    expect(usersRevisionOf(opened)).not.toBe(usersRevisionOf(text));
  });

  it.each([
    [[{ name: 'Shop' }], 'users[0].name: is not a valid name'],
    [[{ name: 'a', keyspace: '' }], 'users[0].keyspace: is not a valid name'],
    [[{ name: 'a', acess: 'ReadOnly' }], 'acess'],
    [[{ name: 'a', passwordHashes: ['hunter2'] }], 'atomic admin hash_password'],
    [[{ name: 'a', limits: { connections: 0 } }], 'users[0].limits.connections'],
    [[{ name: 'a' }, { name: 'a' }], 'the user a appears twice'],
    [[limited('a', 'k', 1), limited('b', 'k', 2)], 'a and b give the keyspace k different'],
    [Array.from({ length: 101 }, (_, index) => ({ name: `u${index}` })), 'users: Too big'],
  ])('is rejected with its fault (%#)', (users, fault) => {
    expect(() => parse(...users)).toThrow(fault);
  });

  it.each([
    '{"users": [{"name": "a", "passwordHashes": ["hunter2"]}]}',
    '{"users": [{"name": "a", "password": "hunter2"}]}',
    '{"users": hunter2}',
  ])('is rejected without quoting a password: %s', (text) => {
    expect(() => parseUsersFile(text)).toThrow(/^(?!.*hunter2)/s);
  });

  it('is rejected with the position of a missing comma', () => {
    const text = '{"users": [\n{"name": "a"}\n{"name": "b"}]}';
    expect(() => parseUsersFile(text)).toThrow('not valid JSON (line 3 column 1)');
  });

  it.each([
    ['{"users": [\n{"name": "a"},\n]\n}\n', 3],
    ['{\n"users": hunter2,\n"a": 1,\n"b": 2\n}', 2],
    ['users\n\n[]', 1],
    ['{"a": "x:,\\"]", "b": [\n],\n"users": ,\n"c": 1}', 3],
    ['{\n"users": "\\€",\n"a": 1\n}', 2],
    ['{\n"users": [\n', 2],
  ])('is rejected with the line of the fault in %j', (text, line) => {
    expect(() => parseUsersFile(text)).toThrow(`not valid JSON (line ${line});`);
  });

  it('counts the limit of a shared keyspace once', () => {
    const reader = { name: 'c', keyspace: 'k' };
    const { users } = parse(
      limited('a', 'k', 6),
      limited('b', 'k', 6),
      reader,
      limited('d', 'l', 4),
    );
    expect(Object.fromEntries(keyspaceLimitsOf(users))).toEqual({ k: 6, l: 4 });
    expect(checkLimitSum(users, 10)).toBeUndefined();
    expect(checkLimitSum(users, 9)).toContain('add up to 10 bytes');
  });
});

describe('a password hash', () => {
  it('matches only its password, as text or as UTF-8', async () => {
    const hash = await hashPassword('pässword');
    expect(await verifyPassword(Buffer.from('pässword'), hash)).toBe(true);
    expect(await verifyPassword('password', hash)).toBe(false);
    expect(await hashPassword('pässword')).not.toBe(hash);
  });

  it.each(['', 'x'.repeat(513)])('is not made of an empty or long password (%#)', async (text) => {
    await expect(hashPassword(text)).rejects.toThrow('use 1 to 512');
  });
});
