// 600 clients connect together to members that are short of processor time, and then lose the leader.
// It needs root and two idle cores. CI runs test/languages/clients/fleet.test.ts instead.
import { expect } from '@jest/globals';
import { setTimeout as pause } from 'node:timers/promises';
import { FLEETS, Storm } from '../languages/clients/fleet.ts';
import { requires } from '../support/requires.ts';

const CLIENTS = 600;
/**
 * With 20 %, release 0.8.0 serves the same rate from ten Go clients, but collapses with 600. The other
 * clients cost a member more: JavaScript opens a stream for each rare call, and Python begins with a read.
 */
const CASES = [
  { language: 'Go', percent: 20, processes: 1 },
  { language: 'JavaScript', percent: 25, processes: 1 },
  // Each client has threads, and hundreds of them would spend their time on one interpreter's lock.
  { language: 'Python', percent: 25, processes: 20 },
] as const;
const RECOVERY_MS = 20_000;
/** A call that hangs fails within this time. */
const OBSERVATION_MS = 12_000;

const it = requires('cpuCgroup', 'go', 'python3');

async function expectCalm(storm: Storm): Promise<void> {
  const recovery = storm.count();
  await pause(RECOVERY_MS);
  const tally = storm.count();
  await pause(OBSERVATION_MS);
  const [early, late] = [recovery, tally].map((one) => `${one.successes}/${one.errors.length}`);
  process.stderr.write(`good/failed calls: ${early} in the first 20 s, then ${late}\n`);
  expect(tally.errors).toEqual([]);
  expect(tally.served.size).toBe(CLIENTS);
}

for (const { language, percent, processes } of CASES) {
  it(`fails no call of ${language} clients 20 s after their start and after a crash`, async () => {
    const command = await FLEETS[language]();
    await using storm = new Storm(percent);
    await storm.start();
    const fleets = Array.from({ length: processes }, () =>
      storm.addFleet(command, CLIENTS / processes),
    );
    await Promise.all(fleets);
    await expectCalm(storm);
    const restarted = await storm.crashLeader();
    await expectCalm(storm);
    expect((await storm.cluster.probe(restarted, '/readyz'))?.ok).toBe(true);
  });
}
