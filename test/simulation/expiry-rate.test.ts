import { expect, it } from '@jest/globals';
import { ServiceRig } from '../support/counters/service-rig.ts';
import { increment } from '../support/counters/state-log.ts';

it('ticks keep up with a million new keys a second', async () => {
  const rig = await ServiceRig.configured();
  for (let batch = 0; batch < 40; batch++) {
    await rig.write(Array.from({ length: 50_000 }, (_, at) => increment(`${batch}:${at}`, 10)));
    await rig.clock.advance(50, 50);
  }
  expect(rig.machine.state.usage().keys).toBeLessThan(400_000);
});
