import { parsePeerId, peerFields } from '../model/peer-id.ts';

/** How Node writes the kinds of names that rules know. */
const KINDS = /^(?:DNS|URI|IP Address):(.*)$/;

/**
 * Which names in certificates (subjectAltName) are meant: DNS names, IP addresses and URIs. `*` stands
 * for any text without ".", "/" and ":". It also stands for the "*" of a certificate for many hosts,
 * but no such "*" stands for a name of the rule: a certificate must not say more than the rule.
 */
export class NameRule {
  readonly #text: string;
  readonly #patterns: readonly RegExp[];

  /** @param text comma separated; the empty text matches no name. */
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
 * The names in a certificate, as Node tells them. Names with unusual characters come in quotes, with
 * their commas escaped; no rule matches them.
 */
export function namesIn(subjectAltName: string | undefined): readonly string[] {
  return (subjectAltName ?? '').split(', ').flatMap((entry) => {
    const name = KINDS.exec(entry)?.[1];
    return name === undefined ? [] : [canonical(name)];
  });
}

/** Case does not matter in names of hosts, nor do the ways to write an IPv6 address. */
function canonical(name: string): string {
  const address = parsePeerId(`[${name}]:0`);
  return address.ok ? peerFields(address.peer).host : name.toLowerCase();
}

function patternOf(name: string): RegExp {
  const parts = name.split('*').map((part) => part.replaceAll(/[^\w]/g, String.raw`\$&`));
  return new RegExp(`^${parts.join('[^./:"]+')}$`);
}
