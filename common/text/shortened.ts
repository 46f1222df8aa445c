const ELLIPSIS = ' ... ';

/**
 * Cuts out the middle of a text that is longer than `lengthMax` UTF-16 code units, because a message
 * begins with the cause and ends with the remedy. The ellipsis remains even if it does not fit.
 */
export function shortened(text: string, lengthMax: number): string {
  if (text.length <= lengthMax) return text;
  const half = Math.max(0, Math.floor((lengthMax - ELLIPSIS.length) / 2));
  // A cut can separate a surrogate pair.
  return `${text.slice(0, half)}${ELLIPSIS}${text.slice(text.length - half)}`.toWellFormed();
}
