import { expect, it } from '@jest/globals';
import { newToken, processOwner } from '../../../client/locks/token.ts';

it.each(['7', 'ada@example.com', 'shop/job_1:a-b', 'x'.repeat(128)])(
  'adds a new UUID to the owner %s',
  (owner) => {
    expect(newToken(owner).replace(/[\da-f-]{36}$/, 'UUID')).toBe(`${owner}:UUID`);
    expect(newToken(owner)).not.toBe(newToken(owner));
  },
);

it.each([
  '',
  '-h',
  'a b',
  'a\n',
  'a\u001B[2J',
  'a$(id)',
  'a\u202E',
  'redis://a@b',
  'x'.repeat(129),
])('rejects the owner %j', (owner) => {
  expect(() => newToken(owner)).toThrow(/^owner: /);
});

it.each([
  ['web-0.shop', 'web-0.shop'],
  ["-Zoë's Mac", '_Zo__s_Mac'],
  ['x'.repeat(255), 'x'.repeat(100)],
  ['', 'unknown'],
])('makes a valid owner from the host name %j', (host, shown) => {
  expect(newToken(processOwner(() => host))).toMatch(new RegExp(`^${shown}:${process.pid}:`));
});

it('needs no access to the host name', () => {
  const denied = (): string => {
    throw new Error('denied');
  };
  expect(processOwner(denied)).toBe(`unknown:${process.pid}`);
});
