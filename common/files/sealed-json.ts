import { checksumText, crc32c } from './crc32c.ts';

/** Encodes `content` as UTF-8 JSON with a `crc32c` checksum as the last field. */
export function sealedJson(content: object): Uint8Array {
  const sealed = { ...content, crc32c: jsonChecksum(content) };
  return new TextEncoder().encode(`${JSON.stringify(sealed, null, 2)}\n`);
}

/** Returns the checksum of `content` as compact JSON, with the fields in their given order. */
function jsonChecksum(content: object): string {
  return checksumText(crc32c(new TextEncoder().encode(JSON.stringify(content))));
}

/**
 * Parses the output of `sealedJson` and returns the content without the checksum.
 *
 * @throws Error if the text is not a JSON object or the checksum does not match.
 */
export function unsealedJson(text: string): unknown {
  const sealed: unknown = JSON.parse(text);
  if (typeof sealed !== 'object' || sealed === null)
    throw new Error('the content is not a JSON object');
  const { crc32c: checksum, ...content }: { readonly crc32c?: unknown } = sealed;
  if (checksum !== jsonChecksum(content)) throw new Error('the checksum does not match');
  return content;
}
