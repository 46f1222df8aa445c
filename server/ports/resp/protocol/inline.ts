// Regular expressions would need less code, but are several times slower for thousands of parts.
import { ProtocolError } from './errors.ts';

const SEPARATORS = ' \t\r';
const BLANKS = `${SEPARATORS}\v\f`;
const QUOTES = `"'`;
const HEX_BYTE = /^[\da-f]{2}$/i;
const CONTROL_CHARACTERS: ReadonlyMap<string, string> = new Map([
  ['n', '\n'],
  ['r', '\r'],
  ['t', '\t'],
  ['b', '\b'],
  ['a', '\x07'],
]);

/** Decoded text, and the offset in the line after it. */
type Part = { readonly text: string; readonly end: number };

/**
 * Splits an inline command into its arguments, with the quoting rules of Valkey. Adjacent quoted and
 * unquoted parts form one argument.
 *
 * @throws ProtocolError if a quote is not closed.
 */
export function splitInline(line: string): string[] {
  const words: string[] = [];
  for (let at = skipBlanks(line, 0); at < line.length; at = skipBlanks(line, at)) {
    let word = '';
    while (at < line.length && !SEPARATORS.includes(line.charAt(at))) {
      const character = line.charAt(at);
      const part = QUOTES.includes(character) ? quotedAt(line, at) : undefined;
      word += part?.text ?? character;
      at = part?.end ?? at + 1;
    }
    words.push(word);
  }
  return words;
}

function skipBlanks(line: string, from: number): number {
  let at = from;
  while (at < line.length && BLANKS.includes(line.charAt(at))) at++;
  return at;
}

function quotedAt(line: string, from: number): Part {
  const quote = line.charAt(from);
  let text = '';
  for (let at = from + 1; at < line.length;) {
    const character = line.charAt(at);
    if (character === quote) return { text, end: at + 1 };
    const part = character === '\\' ? escapeAt(line, at, quote) : { text: character, end: at + 1 };
    text += part.text;
    at = part.end;
  }
  throw new ProtocolError('unbalanced quotes in request');
}

/** Decodes what starts with a backslash. In single quotes, only a quote can be escaped. */
function escapeAt(line: string, at: number, quote: string): Part {
  const next = line.charAt(at + 1);
  if (quote === "'" && next !== quote) return { text: '\\', end: at + 1 };
  const digits = next === 'x' ? line.slice(at + 2, at + 4) : undefined;
  if (digits !== undefined && HEX_BYTE.test(digits)) {
    return { text: String.fromCharCode(Number.parseInt(digits, 16)), end: at + 4 };
  }
  return { text: CONTROL_CHARACTERS.get(next) ?? next, end: at + 2 };
}
