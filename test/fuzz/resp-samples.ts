import * as fc from 'fast-check';
import {
  hashSequences,
  increxSequences,
  valkeySequences,
} from '../support/resp/random-commands.ts';
import { encodeAll, encodings } from '../support/resp/random-encoding.ts';
import { mutated } from './random-bytes.ts';

const token = fc.constantFrom('ada', 'bob');
/** They have no WAIT, because a long wait is valid but looks like a hang. */
const lockCommands = fc
  .tuple(token, fc.constantFrom<string[]>([], ['SHARED'], ['PERMITS', '2']))
  .map(([holder, mode]) => ['ATOMIC.LOCK', 'lock', holder, '50', ...mode]);
const unlockCommands = token.map((holder) => ['ATOMIC.UNLOCK', holder]);

/** Generates sequences of well-formed Redis commands. */
export const commandSequences: fc.Arbitrary<readonly (readonly string[])[]> = fc.oneof(
  { weight: 4, arbitrary: fc.oneof(valkeySequences, hashSequences, increxSequences) },
  { weight: 1, arbitrary: fc.array(fc.oneof(lockCommands, unlockCommands), { minLength: 5 }) },
);

/** Generates corrupted sequences of Redis commands. */
export const RESP_INPUTS = await respInputs();

async function respInputs(): Promise<fc.Arbitrary<Uint8Array>> {
  const encoded = fc
    .tuple(commandSequences, encodings)
    .map(([commands, inTurn]) =>
      Buffer.from(encodeAll(commands.slice(0, 12), inTurn).join(''), 'latin1'),
    );
  return mutated(await fc.sample(encoded, { seed: 1, numRuns: 200 }));
}
