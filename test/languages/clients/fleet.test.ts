// The short form of test/long/fleet.test.ts. It waits for calm, which takes longer on a busy machine.
import { expect } from '@jest/globals';
import { requires } from '../../support/requires.ts';
import { FLEETS, Storm } from './fleet.ts';

const CLIENTS = { go: 500, javascript: 20, python: 20 };
const ALL_CLIENTS = CLIENTS.go + CLIENTS.javascript + CLIENTS.python;

const it = requires('cpuCgroup', 'go', 'python3');

/** Waits until every client has been served since the last failure of any. */
async function expectCalm(storm: Storm): Promise<void> {
  let tally = storm.count();
  await storm.cluster.until('every client is served', () => {
    if (tally.errors.length > 0) tally = storm.count();
    return tally.served.size === ALL_CLIENTS;
  });
  expect(tally.errors).toEqual([]);
}

it('serves many clients that connect together and lose the leader, which rejoins', async () => {
  const [go, python] = await Promise.all([FLEETS.Go(), FLEETS.Python()]);
  await using storm = new Storm(25);
  await storm.start();
  await storm.addFleet(await FLEETS.JavaScript(), CLIENTS.javascript);
  await storm.addFleet(python, CLIENTS.python);
  await storm.addFleet(go, CLIENTS.go);
  await expectCalm(storm);
  const restarted = await storm.crashLeader();
  await Promise.all([expectCalm(storm), storm.cluster.serving(restarted)]);
});
