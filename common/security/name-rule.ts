import { parsePeerId, peerFields } from '../model/peer-id.ts';

/** Node's prefixes for the supported kinds of subjectAltName entries. */
const KINDS = /^(?:DNS|URI|IP Address):(.*)$/;

/**
 * Matches the subjectAltName entries of a certificate: DNS names, IP addresses and URIs. A `*` in
 * the rule matches any non-empty text without ".", "/" and ":", including the "*" of a wildcard
 * certificate. A "*" in a certificate is not expanded, so a certificate cannot be broader than the
 * rule.
 */
export class NameRule {
  readonly #text: string;
  readonly #patterns: readonly RegExp[];

  /** @param text comma-separated patterns. An empty string matches no name. */
  constructor(text: string) {
    const names = text.split(',').map((name) => canonical(name.trim()));
    this.#patterns = names.filter((name) => name !== '').map(patternOf);
    this.#text = text;
  }

  get isEmpty(): boolean {
    return this.#patterns.length === 0;
  }

  matches(names: readonly string[]): boolean {
    return names.some((name) => this.#patterns.some((pattern) => pattern.test(name)));
  }

  toString(): string {
    return this.#text;
  }
}

/**
 * Extracts the names from Node's `subjectAltName` string. Node quotes names with unusual characters
 * and escapes their commas; no rule matches such names.
 */
export function namesIn(subjectAltName: string | undefined): readonly string[] {
  return (subjectAltName ?? '').split(', ').flatMap((entry) => {
    const name = KINDS.exec(entry)?.[1];
    return name === undefined ? [] : [canonical(name)];
  });
}

/** Normalizes the case of host names and the notation of IPv6 addresses. */
function canonical(name: string): string {
  const address = parsePeerId(`[${name}]:0`);
  return address.ok ? peerFields(address.peer).host : name.toLowerCase();
}

function patternOf(name: string): RegExp {
  const parts = name.split('*').map((part) => part.replaceAll(/[^\w]/g, String.raw`\$&`));
  return new RegExp(`^${parts.join('[^./:"]+')}$`);
}
