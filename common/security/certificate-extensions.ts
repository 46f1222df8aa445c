import type { X509Certificate } from 'node:crypto';

/** The encoded object identifiers of the extensions that Node does not expose (RFC 5280 §4.2.1). */
const IDENTIFIERS = {
  subjectKeyIdentifier: '551d0e',
  keyUsage: '551d0f',
  subjectAltName: '551d11',
  basicConstraints: '551d13',
  authorityKeyIdentifier: '551d23',
} as const;

const KEY_USAGE_BITS = { digitalSignature: 0x80, keyCertSign: 0x04 } as const;
const EXTENSIONS_TAG = 0xa3;
const LONG_LENGTH = 0x80;

type Element = { readonly tag: number; readonly content: Buffer };

/** Returns an extension with its DER-encoded value, or undefined if the certificate lacks it. */
export function extensionOf(
  { raw }: X509Certificate,
  name: keyof typeof IDENTIFIERS,
): { readonly isCritical: boolean; readonly value: Buffer | undefined } | undefined {
  const [signed] = childrenOf(elementsIn(raw)[0]);
  const [list] = childrenOf(childrenOf(signed).find(({ tag }) => tag === EXTENSIONS_TAG));
  const fields = childrenOf(list)
    .map(childrenOf)
    .find(([identifier]) => identifier?.content.toString('hex') === IDENTIFIERS[name]);
  // DER omits the field `critical` if it is false.
  return fields && { isCritical: fields.length > 2, value: fields.at(-1)?.content };
}

/** Returns whether the key usage includes `usage`, or undefined if the certificate has none. */
export function hasKeyUsage(
  certificate: X509Certificate,
  usage: keyof typeof KEY_USAGE_BITS,
): boolean | undefined {
  const value = extensionOf(certificate, 'keyUsage')?.value;
  // The bits follow the tag, the length and the number of unused bits.
  return value && ((value[3] ?? 0) & KEY_USAGE_BITS[usage]) !== 0;
}

function childrenOf(element: Element | undefined): readonly Element[] {
  return element === undefined ? [] : elementsIn(element.content);
}

function elementsIn(der: Buffer): readonly Element[] {
  const elements: Element[] = [];
  for (let at = 0; at < der.length;) {
    const [tag = 0, first = 0] = der.subarray(at, at + 2);
    const start = at + 2 + Math.max(0, first - LONG_LENGTH);
    const long = der.subarray(at + 2, start).reduce((sum, byte) => sum * 256 + byte, 0);
    at = start + (first < LONG_LENGTH ? first : long);
    elements.push({ tag, content: der.subarray(start, at) });
  }
  return elements;
}
