import { z } from 'zod';

/** Powers of ten of the decimal suffixes. */
const DECIMAL_SUFFIXES: Readonly<Record<string, number>> = {
  n: -9,
  u: -6,
  m: -3,
  k: 3,
  M: 6,
  G: 9,
  T: 12,
  P: 15,
  E: 18,
};
/** The suffix at index `i` stands for 1024^(i + 1). */
const BINARY_SUFFIXES = ['Ki', 'Mi', 'Gi', 'Ti', 'Pi', 'Ei'];

/** Kubernetes caps values at 2^63 - 1, so no meaningful exponent has more than two digits. */
const SUFFIX = '([KMGTPE]i|[numkMGTPE]|[eE][+-]?0*[0-9]{1,2})?';
/** Kubernetes rejects negative requests and limits, and volumes of size zero. */
const NON_NEGATIVE = new RegExp(`^[+]?([0-9]+[.]?[0-9]*|[.][0-9]+)${SUFFIX}$`);
const POSITIVE = new RegExp(`^[+]?(0*[1-9][0-9]*[.]?[0-9]*|0*[.]0*[1-9][0-9]*)${SUFFIX}$`);
const LENGTH_MAX = 64;
const SYNTAX = 'must be a Kubernetes quantity, such as 500m, 2, 256Mi or 1G';

/** Schema of a resource request or limit: a number or a quantity string, parsed to a string. */
export const resourceQuantitySchema = z
  .union([z.number().min(0), z.string().max(LENGTH_MAX).regex(NON_NEGATIVE, SYNTAX)], SYNTAX)
  .transform(String);

/** Schema of a volume size: a whole number of bytes or a quantity string, parsed to a string. */
export const sizeQuantitySchema = z
  .union([z.int().min(1), z.string().max(LENGTH_MAX).regex(POSITIVE, SYNTAX)], SYNTAX)
  .transform(String);

/**
 * Converts a quantity to bytes, rounding up as Kubernetes does. Equal quantities give equal results
 * in any notation, such as `1.1Gi` and `1181116006400m`.
 *
 * @see https://kubernetes.io/docs/reference/kubernetes-api/common-definitions/quantity/
 * @throws RangeError if the syntax is invalid or the quantity is negative.
 */
export function quantityBytes(text: string): number {
  return scaled(text, 0);
}

/** Converts a CPU quantity to millicores. Returns undefined for a missing or unparsable one. */
export function millicoresOf(text: string | undefined): number | undefined {
  return text !== undefined && NON_NEGATIVE.test(text) ? scaled(text, 3) : undefined;
}

function scaled(text: string, powerOfTen: number): number {
  const [, amount, suffix = ''] = NON_NEGATIVE.exec(text) ?? [];
  if (amount === undefined) throw new RangeError(`"${text}" is not a size such as 10Gi`);
  const [whole = '', fraction = ''] = amount.split('.');
  const digits = BigInt(whole + fraction) * 1024n ** BigInt(BINARY_SUFFIXES.indexOf(suffix) + 1);
  const exponent = powerOfTen + exponentOf(suffix) - fraction.length;
  const scale = 10n ** BigInt(Math.abs(exponent));
  const rounded = exponent >= 0 ? digits * scale : (digits + scale - 1n) / scale;
  return Math.min(Number(rounded), 2 ** 63);
}

function exponentOf(suffix: string): number {
  if (suffix === '' || BINARY_SUFFIXES.includes(suffix)) return 0;
  return DECIMAL_SUFFIXES[suffix] ?? Number(suffix.slice(1));
}

/** Like `quantityBytes`, but returns undefined for a missing or unparsable quantity. */
export function bytesOf(text: string | undefined): number | undefined {
  return text !== undefined && NON_NEGATIVE.test(text) ? quantityBytes(text) : undefined;
}

/** Formats a positive whole number of bytes as a quantity, with a binary suffix if one fits. */
export function quantityText(bytes: number): string {
  const index = BINARY_SUFFIXES.findLastIndex((_, at) => bytes % 1024 ** (at + 1) === 0);
  return `${bytes / 1024 ** (index + 1)}${BINARY_SUFFIXES[index] ?? ''}`;
}
