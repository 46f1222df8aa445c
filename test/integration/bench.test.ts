// The measurements themselves are tested in test/long/bench-modes.test.ts.
import { expect, it } from '@jest/globals';
import { runProgram } from '../support/cluster-process.ts';

it('measures one thing at a time', async () => {
  const { code, stderr } = await runProgram('test/bench/main.ts', ['--restart=1', '--soak=1']);
  expect(code).toBe(1);
  expect(stderr).toContain('cannot be used with');
});

it('refuses a flag that only another measurement reads', async () => {
  const { code, stderr } = await runProgram('test/bench/main.ts', ['--of=entries']);
  expect(code).toBe(1);
  expect(stderr).toContain('--of means nothing without --scale');
});

it('refuses a size that cannot be', async () => {
  const { code, stderr } = await runProgram('test/bench/main.ts', ['--scale=3,9', '--of=servers']);
  expect(code).toBe(1);
  expect(stderr).toContain('expected sizes from 1 to 7 with --of servers');
});

it('refuses a list that is not one of whole numbers', async () => {
  const { code, stderr } = await runProgram('test/bench/main.ts', ['--in-flight=1,many']);
  expect(code).toBe(1);
  expect(stderr).toContain('expected a whole number from 1 to 100000');
});
