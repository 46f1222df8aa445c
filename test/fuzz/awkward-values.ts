import * as fc from 'fast-check';
import { TTL_MS_MAX } from '../../common/counters/operation.ts';

const ASTRAL = '\u{1F600}';
/** Lengths at which a text is likely to be cut or rejected. */
const LIMITS = [16, 32, 64, 80, 100, 128, 200, 256, 512, 1_024, 2_048, 4_096, 15_000];
const UNITS = ['a', '0', '%', '.', '\0', '\n', '"', '\\', '*', '[', 'é', '€', '\uFFFD', ASTRAL];
const WORDS = [
  ...['', ' ', '\0', '\r\n', '\x1b[2J', '\x7f', '\uFEFF', '\u2028', '\u202E', 'İ', ASTRAL],
  ...['%', '%s', '%00', '%zz', '%ff', '%ED%A0%80', '$&', ':', ',', '.', '~', '/', '../..'],
  ...['__proto__', 'constructor', 'toString', 'undefined', 'NaN', 'Infinity', '-0', '1e3', '0x10'],
];
/** Peer IDs that are valid or nearly so. gRPC reads some of the hosts as URI schemes. */
const PEERS = [
  ...['0.0.0.0:0', '127.0.0.1:0', '127.0.0.1:65536', '127.0.0.1:1:999999999', '127.0.0.1:1:0:1'],
  ...['[::1]:1', '[::]:1', '[:::]:1', '[::1%lo]:1', '_:1', 'unix:1', 'dns:1', 'ipv4:1', 'ipv6:1'],
  `${`${'a'.repeat(60)}.`.repeat(4)}invalid:1`,
];

const aroundLimit = fc
  .tuple(fc.constantFrom(...LIMITS), fc.integer({ min: -2, max: 1 }))
  .map(([limit, offset]) => limit + offset);

/** Generates integers at and around the limits of the usual types, of any sign and size. */
export const awkwardInteger: fc.Arbitrary<bigint> = fc.oneof(
  fc.constantFrom(0n, 1n, -1n, 2n ** 53n - 1n),
  fc
    .tuple(
      fc.constantFrom(
        ...[7n, 16n, 31n, 32n, 53n, 63n, 64n].map((bits) => 2n ** bits),
        ...[3n, 9n, 15n].map((digits) => 10n ** digits),
        ...[TTL_MS_MAX, Math.floor(TTL_MS_MAX / 1_000)].map(BigInt),
      ),
      fc.bigInt({ min: -2n, max: 1n }),
      fc.constantFrom(1n, 1n, -1n),
    )
    .map(([limit, offset, sign]) => sign * (limit + offset)),
);

const anyText: fc.Arbitrary<string> = fc.oneof(
  fc.constantFrom(...WORDS),
  fc.constantFrom(...PEERS),
  awkwardInteger.map(String),
  fc.tuple(fc.constantFrom(...UNITS), aroundLimit).map(([unit, length]) => {
    return unit.repeat(length / unit.length);
  }),
  aroundLimit.map((length) => `${'a'.repeat(length)}${ASTRAL}`),
  // A cut at any position splits a character in one of these, whether it counts bytes or code units.
  fc.tuple(fc.nat(3), aroundLimit).map(([letters, length]) => {
    return `${'a'.repeat(letters)}${ASTRAL.repeat(length / 2)}`;
  }),
);

/** Generates well-formed Unicode text, some of which differs only a little from one of `valid`. */
export function awkwardText(valid: readonly string[] = []): fc.Arbitrary<string> {
  if (valid.length === 0) return anyText;
  const parts = fc.constantFrom(...valid).map((text) => text.split(/\b/));
  const near = fc.tuple(parts, fc.nat(), fc.nat(1), anyText).map(([all, at, cut, text]) => {
    return all.toSpliced(at % (all.length + 1), cut, text).join('');
  });
  return fc.oneof({ weight: 2, arbitrary: anyText }, near);
}

/** Generates bytes with one character each, which are UTF-8 unless their last byte is cut off. */
export function awkwardBytes(valid: readonly string[] = []): fc.Arbitrary<string> {
  return fc.tuple(awkwardText(valid), fc.nat(7)).map(([text, dice]) => {
    const bytes = Buffer.from(text).toString('latin1');
    return dice === 0 ? bytes.slice(0, -1) : bytes;
  });
}
