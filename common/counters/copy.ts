import type { Buffer } from 'node:buffer';

/** Up to this length, a loop copies bytes faster than a view or a call into Node. */
export const SHORT_BYTES_MAX = 128;

/** Copies a range of `source` to the offset `at`, and returns the offset after it. */
// oxlint-disable-next-line max-params -- V8 would store the offsets of a range object as doubles.
export function copyBytes(
  target: Uint8Array,
  at: number,
  source: Uint8Array,
  from: number,
  to: number,
): number {
  if (to - from > SHORT_BYTES_MAX) target.set(source.subarray(from, to), at);
  else for (let n = 0; n < to - from; n++) target[at + n] = source[from + n] ?? 0;
  return at + to - from;
}

/** As `copyBytes`, for a string that has one character for each byte. */
export function copyLatin1(target: Buffer, at: number, text: string): number {
  if (text.length > SHORT_BYTES_MAX) target.write(text, at, 'latin1');
  else for (let n = 0; n < text.length; n++) target[at + n] = text.charCodeAt(n);
  return at + text.length;
}
