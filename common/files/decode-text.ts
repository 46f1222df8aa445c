const NOT_UTF8 = 'it is not UTF-8 text; save it as UTF-8, not as UTF-16 or Latin-1';

/**
 * Decodes a file that a person has saved, and drops its byte-order mark.
 *
 * @throws Error with the cause and the remedy, which starts with "it", unless the bytes are UTF-8.
 */
export function decodeText(bytes: Uint8Array): string {
  // UTF-16 without a byte-order mark can be valid UTF-8, but no text has a zero byte.
  if (bytes.includes(0)) throw new Error(NOT_UTF8);
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes);
  } catch (cause) {
    throw new Error(NOT_UTF8, { cause });
  }
}

/** Returns the lines that are not blank, whichever line ends the text has. */
export function filledLines(text: string): string[] {
  return text.split(/[\r\n]/).filter((line) => line.trim() !== '');
}
