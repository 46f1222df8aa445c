import { expect, it } from '@jest/globals';
import { fuzzAdministration } from './administration.ts';
import { fuzzDecoder } from './decoder.ts';
import { allDecoders } from './decoders.ts';
import { fuzzPorts } from './ports.ts';
import { requires } from '../support/requires.ts';

/** `npm run fuzz` uses the same seed by default, with a million inputs. */
const SEED = 1;

it('decoders either reject malformed files and messages or read them correctly', async () => {
  const tallies = [];
  for (const decoder of await allDecoders()) {
    tallies.push(await fuzzDecoder(decoder, { inputs: 200, seed: SEED }));
  }
  // A corrupt durable marker only widens the range that may be a torn tail, and no tail is torn
  // here. Spare segments are overwritten before use.
  const harmless = tallies.filter(({ rejected }) => rejected === 0).map(({ name }) => name);
  expect(harmless).toEqual([
    'identity.json.reserve',
    'log/durable',
    'log/durable.reserve',
    'log/log_meta.reserve',
    'log/spare_segment.tmp',
    'raft_meta/raft_meta.reserve',
  ]);
});

requires('linux')(
  'a server keeps serving while all its ports receive malformed and awkward input',
  async () => {
    const held = await fuzzPorts({ inputs: 1_280, seed: SEED, firstPort: 28_750 });
    expect(held).toHaveLength(5);
  },
);

it('a server survives administrative calls with awkward values, and starts again', async () => {
  const { succeeded } = await fuzzAdministration({ servers: 2, seed: SEED, firstPort: 28_760 });
  // Otherwise the calls would have failed at the first checks of their handlers.
  expect([...succeeded]).toEqual(
    expect.arrayContaining(['Bootstrap', 'ClaimOperator', 'PrepareReset', 'CommitReset']),
  );
});
