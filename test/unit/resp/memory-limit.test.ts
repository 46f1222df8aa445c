import { expect, it } from '@jest/globals';
import { heldBytesMaxFor } from '../../../server/resp/memory-limit.ts';

const MIB = 1 << 20;

it.each([
  ['no limit', 0, 128],
  ['the value of an unlimited cgroup', 2 ** 64, 128],
  ['a limit of 512 MiB', 512 * MIB, 32],
])('derives what connections may hold from %s', (_name, limitBytes, mebibytes) => {
  expect(heldBytesMaxFor(limitBytes)).toBe(mebibytes * MIB);
});
