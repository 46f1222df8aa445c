import fc from 'fast-check';
import { increxSequences, valkeySequences } from '../support/resp/random-commands.ts';
import { encodeAll, encodings } from '../support/resp/random-encoding.ts';
import { mutated } from './random-bytes.ts';

/** Generates corrupted sequences of Redis commands. */
export function respInputs(): fc.Arbitrary<Uint8Array> {
  const encoded = fc
    .tuple(fc.oneof(valkeySequences, increxSequences), encodings)
    .map(([commands, inTurn]) =>
      Buffer.from(encodeAll(commands.slice(0, 12), inTurn).join(''), 'latin1'),
    );
  return mutated(fc.sample(encoded, { seed: 1, numRuns: 200 }));
}
