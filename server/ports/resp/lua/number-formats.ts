// The text of Lua's numbers, as a 64-bit Valkey writes it.

/** Valkey writes a whole number up to this size in full. */
const FULL_INTEGER_MAX = 2 ** 62;

/**
 * Returns a number as an argument of a command: the shortest digits that read back exactly, with an
 * exponent where Valkey's `fpconv_dtoa` uses one.
 */
export function numberText(value: number): string {
  if (Number.isSafeInteger(value)) return String(value);
  if (Number.isNaN(value)) return 'nan';
  if (!Number.isFinite(value)) return value > 0 ? 'inf' : '-inf';
  if (Number.isInteger(value) && Math.abs(value) <= FULL_INTEGER_MAX) return String(BigInt(value));
  return shortestText(value);
}

function shortestText(value: number): string {
  const scientific = value.toExponential();
  const [mantissa = '', exponent = ''] = scientific.split('e');
  const zeros = Number(exponent) - (mantissa.split('.')[1]?.length ?? 0);
  if (zeros >= 0) return zeros < 8 ? mantissa.replace('.', '') + '0'.repeat(zeros) : scientific;
  return zeros > -7 || Math.abs(Number(exponent)) < 4 ? String(value) : scientific;
}

/** The parts of a conversion such as `%-8.3x`. */
export type IntegerFormat = {
  readonly flags: string;
  readonly width: number;
  readonly precision: number | undefined;
  /** One of d, i, o, u, x and X. */
  readonly conversion: string;
};

/** The radix of each unsigned conversion, and the prefix that the flag `#` adds. */
const UNSIGNED: Readonly<Record<string, readonly [radix: number, prefix: string]>> = {
  o: [8, '0'],
  u: [10, ''],
  x: [16, '0x'],
  X: [16, '0x'],
};

/** Formats a number other than 0 as C's `printf` formats a 64-bit `long`. */
export function formatInteger(value: bigint, format: IntegerFormat): string {
  const { flags, width, precision, conversion } = format;
  const [prefix, digits] = prefixAndDigits(value, format);
  const isZeroFilled = flags.includes('0') && !flags.includes('-');
  const length = precision ?? (isZeroFilled ? width - prefix.length : 0);
  // The prefix of an octal number counts as a digit.
  const isPrefixCounted = prefix === '0' && precision !== undefined;
  const number = prefix + digits.padStart(isPrefixCounted ? length - 1 : length, '0');
  const text = flags.includes('-') ? number.padEnd(width) : number.padStart(width);
  return conversion === 'X' ? text.toUpperCase() : text;
}

function prefixAndDigits(value: bigint, { flags, conversion }: IntegerFormat): [string, string] {
  const unsigned = UNSIGNED[conversion];
  if (unsigned !== undefined) {
    const [radix, prefix] = unsigned;
    return [flags.includes('#') ? prefix : '', BigInt.asUintN(64, value).toString(radix)];
  }
  if (value < 0n) return ['-', String(-value)];
  return [['+', ' '].find((sign) => flags.includes(sign)) ?? '', String(value)];
}
