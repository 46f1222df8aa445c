import { describe, expect, it } from '@jest/globals';
import { isLoopback } from '../../../server/config/loopback.ts';

describe('isLoopback', () => {
  it.each([
    '127.0.0.1',
    '127.0.0.2',
    '127.255.255.254',
    '::1',
    '0:0:0:0:0:0:0:1',
    '::ffff:127.0.0.1',
    '::ffff:7f00:1',
    'localhost',
    'LocalHost',
  ])('is true for %s', (host) => {
    expect(isLoopback(host)).toBe(true);
  });

  it.each([
    '0.0.0.0',
    '::',
    '10.0.0.1',
    '128.0.0.1',
    '2001:db8::1',
    'fe80::1',
    '::ffff:10.0.0.1',
    '127.example.net',
    'localhost.example.net',
    'atomic-0',
    '',
  ])('is false for %s', (host) => {
    expect(isLoopback(host)).toBe(false);
  });
});
