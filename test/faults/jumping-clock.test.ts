import { expect, it } from '@jest/globals';
import { execFileSync } from 'node:child_process';

const HOUR_MS = 3_600_000;

/** Prints the offsets of `Date.now()` and `new Date()` after the first and the second signal. */
const PROGRAM = `
  const start = Date.now();
  let signals = 0;
  process.on('SIGUSR2', () => {
    console.log(Date.now() - start, new Date().getTime() - start);
    if (signals++ === 0) process.kill(process.pid, 'SIGUSR2');
    else clearInterval(alive);
  });
  const alive = setInterval(() => {}, 1_000);
  process.kill(process.pid, 'SIGUSR2');
`;

it('moves the clock forward an hour on a signal, and back on the next signal', () => {
  const preload = '--import=./test/faults/jumping-clock.ts';
  const printed = execFileSync(process.execPath, [preload, '-e', PROGRAM], { encoding: 'utf8' });
  const hours = printed.match(/\d+/g)?.map((ms) => Math.round(Number(ms) / HOUR_MS));
  expect(hours).toEqual([1, 1, 0, 0]);
});
