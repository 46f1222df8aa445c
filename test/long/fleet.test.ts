// 600 clients connect together to members that are short of processor time, and then lose the leader.
// It needs root and two idle cores. CI runs test/languages/clients/fleet.test.ts instead.
import { expect } from '@jest/globals';
import { setTimeout as pause } from 'node:timers/promises';
import { FLEETS, Storm } from '../languages/clients/fleet.ts';
import { requires } from '../support/requires.ts';

const CLIENTS = 600;
/** Release 0.8.0 serves the same rate from ten clients with this quota, but collapses with 600. */
const PERCENT = 25;
const RECOVERY_MS = 20_000;
/** A call that hangs fails within this time. */
const OBSERVATION_MS = 12_000;

const it = requires('cpuCgroup', 'go', 'python3');

async function expectCalm(storm: Storm): Promise<void> {
  await pause(RECOVERY_MS);
  const tally = storm.count();
  await pause(OBSERVATION_MS);
  expect(tally.errors).toEqual([]);
  expect(tally.served.size).toBe(CLIENTS);
}

for (const [language, fleet] of Object.entries(FLEETS)) {
  it(`fails no call of ${language} clients 20 s after their start and after a crash`, async () => {
    const command = await fleet();
    await using storm = new Storm(PERCENT);
    await storm.start();
    await storm.addFleet(command, CLIENTS);
    await expectCalm(storm);
    const restarted = await storm.crashLeader();
    await expectCalm(storm);
    expect((await storm.cluster.probe(restarted, '/readyz'))?.ok).toBe(true);
  });
}
