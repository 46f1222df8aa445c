import { BinaryWriter, WireType } from '@bufbuild/protobuf/wire';
import * as fc from 'fast-check';

const SPLICE_MAX = 8;
const ALL = 1e9;
/** Boundary values for lengths, counts and indexes, as 32-bit integers in both byte orders. */
const BOUNDARY_VALUES = [0, 1, 0x7f, 0xff, 0x7fff_ffff, 0x8000_0000, 0xffff_ffff].flatMap(
  (number) => {
    const bytes = Buffer.alloc(4);
    bytes.writeUInt32BE(number);
    return [Uint8Array.from(bytes), Uint8Array.from(bytes).reverse()];
  },
);

/** Replaces `cut` bytes at offset `at` with `bytes`. */
type Splice = { readonly at: number; readonly cut: number; readonly bytes: Uint8Array };

const splice: fc.Arbitrary<Splice> = fc.record({
  at: fc.nat(),
  cut: fc.oneof({ weight: 20, arbitrary: fc.nat(SPLICE_MAX) }, fc.constant(ALL)),
  bytes: fc.oneof(fc.uint8Array({ maxLength: SPLICE_MAX }), fc.constantFrom(...BOUNDARY_VALUES)),
});

/** Generates a mutated sample or, less often, random bytes. */
export function mutated(samples: readonly Uint8Array[]): fc.Arbitrary<Uint8Array> {
  const changed = fc
    .tuple(fc.constantFrom(...samples), fc.array(splice, { minLength: 1, maxLength: 4 }))
    .map(([sample, splices]) => splices.reduce(spliced, sample));
  return fc.oneof({ weight: 15, arbitrary: changed }, fc.uint8Array({ maxLength: 64 }));
}

function spliced(bytes: Uint8Array, { at, cut, bytes: put }: Splice): Uint8Array {
  const start = at % (bytes.length + 1);
  return Buffer.concat([bytes.subarray(0, start), put, bytes.subarray(start + cut)]);
}

/** Most messages have few fields. */
const field = fc.oneof(fc.integer({ min: 1, max: 3 }), fc.integer({ min: 1, max: 16 }));
const number = fc.oneof(fc.nat(100).map(BigInt), fc.bigInt({ min: 0n, max: 2n ** 64n - 1n }));

/** Generates well-formed protobuf messages without a schema. Strings are from `texts` or random. */
export function randomMessage(texts: readonly string[]): fc.Arbitrary<Uint8Array> {
  const text = fc.oneof(fc.constantFrom(...texts), fc.string({ maxLength: 20 }));
  const { message } = fc.letrec<{ message: Uint8Array; value: Value }>((tie) => ({
    value: fc.oneof(
      { maxDepth: 4, withCrossShrink: true },
      number,
      text.map((one) => Buffer.from(one)),
      fc.uint8Array({ maxLength: 16 }),
      tie('message'),
    ),
    message: fc.array(fc.tuple(field, tie('value')), { maxLength: 6 }).map(messageOf),
  }));
  return message;
}

type Value = bigint | Uint8Array;

function messageOf(fields: readonly (readonly [number, Value])[]): Uint8Array {
  const writer = new BinaryWriter();
  for (const [number, value] of fields) {
    if (typeof value === 'bigint') writer.tag(number, WireType.Varint).uint64(value);
    else writer.tag(number, WireType.LengthDelimited).bytes(value);
  }
  return writer.finish();
}
