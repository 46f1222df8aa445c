import * as fc from 'fast-check';
import { Watchdog } from './watchdog.ts';

/** A parser of untrusted or possibly corrupt bytes. */
export type Decoder = {
  readonly name: string;
  readonly inputs: fc.Arbitrary<Uint8Array>;
  /** Throws `rejection` for invalid input. Any other exception is a bug. */
  readonly decode: (bytes: Uint8Array) => unknown;
  readonly rejection: new (...args: never[]) => Error;
};

export type Tally = { readonly name: string; readonly inputs: number; readonly rejected: number };

/** @throws Error with the seed and the smallest input that makes the decoder fail. */
export async function fuzzDecoder(
  decoder: Decoder,
  { inputs, seed }: { readonly inputs: number; readonly seed: number },
): Promise<Tally> {
  const { name, decode, rejection } = decoder;
  await using watchdog = new Watchdog();
  let rejected = 0;
  const property = fc.property(decoder.inputs, async (bytes) => {
    watchdog.begin(bytes);
    try {
      await decode(bytes);
    } catch (error) {
      if (!(error instanceof rejection)) throw error;
      rejected++;
    } finally {
      watchdog.end();
    }
  });
  const onAllRunsComplete = (details: fc.RunDetails<[Uint8Array]>): void => {
    if (!details.failed) return;
    const input = Buffer.from(details.counterexample?.[0] ?? []).toString('hex');
    const options = { cause: details.errorInstance };
    throw new Error(`seed ${String(seed)}, ${name}: failed on input ${input}`, options);
  };
  const plugins = [() => ({ onAllRunsComplete })];
  await fc.assert(property, { numRuns: inputs, seed, plugins, noDefaultPlugins: true });
  return { name, inputs, rejected };
}
