import { expect, it } from '@jest/globals';
import { fuzzDecoder } from './decoder.ts';
import { allDecoders } from './decoders.ts';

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
