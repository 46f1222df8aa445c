import { checksumText, crc32c } from './crc32c.ts';

/** The content of a file: JSON with a checksum as its last field. */
export function sealedJson(content: object): Uint8Array {
  const sealed = { ...content, crc32c: jsonChecksum(content) };
  return new TextEncoder().encode(`${JSON.stringify(sealed, null, 2)}\n`);
}

/** Of the other fields in the order in which they stand in the file, without spaces. */
export function jsonChecksum(content: object): string {
  return checksumText(crc32c(new TextEncoder().encode(JSON.stringify(content))));
}

/** What `sealedJson` was given. @throws Error when it is not what was written. */
export function unsealedJson(text: string): unknown {
  const sealed: unknown = JSON.parse(text);
  if (typeof sealed !== 'object' || sealed === null) throw new Error('it holds no fields');
  const { crc32c: checksum, ...content }: { readonly crc32c?: unknown } = sealed;
  if (checksum !== jsonChecksum(content)) throw new Error('its checksum does not match');
  return content;
}
