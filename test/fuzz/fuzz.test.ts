import { expect, it } from '@jest/globals';
import { fuzzDecoder } from './decoder.ts';
import { allDecoders } from './decoders.ts';
import { fuzzPorts } from './ports.ts';
import { requires } from '../support/requires.ts';

/** `npm run fuzz` goes on from here for a million inputs. */
const SEED = 1;

it('malformed files and messages are refused or read right, never anything else', async () => {
  const tallies = [];
  for (const decoder of await allDecoders()) {
    tallies.push(await fuzzDecoder(decoder, { inputs: 200, seed: SEED }));
  }
  // Without a mark more may pass for a torn tail, but nothing is torn; spares are written over.
  const harmless = tallies.filter(({ refused }) => refused === 0).map(({ name }) => name);
  expect(harmless).toEqual(['log/durable', 'log/spare_4.tmp']);
});

requires('linux')(
  'a server serves on while strangers send malformed input to all its ports',
  async () => {
    const held = await fuzzPorts({ inputs: 640, seed: SEED, firstPort: 28_750 });
    expect(held).toHaveLength(5);
  },
);
