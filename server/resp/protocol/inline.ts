import { ProtocolError } from './protocol-error.ts';

const BLANKS = /[ \t\r\v\f]*/y;
/** Unquoted text, optionally followed by one part in double or in single quotes. */
const WORD = /([^ \t\r"']*)(?:"((?:\\.|[^"\\])*)"|'((?:\\'|\\(?!')|[^'\\])*)')?(?=[ \t\r\v\f]|$)/sy;
const ESCAPE = /\\(?:x([\da-fA-F]{2})|(.))/gs;
const CONTROL_CHARACTERS: Readonly<Record<string, string>> = {
  n: '\n',
  r: '\r',
  t: '\t',
  b: '\b',
  a: '\x07',
};

/**
 * Splits an inline command into its arguments, with the quoting rules of Redis.
 *
 * @throws ProtocolError if a quote is not closed, or is closed in the middle of an argument.
 */
export function splitInline(line: string): string[] {
  const words: string[] = [];
  for (let at = skipBlanks(line, 0); at < line.length; at = skipBlanks(line, WORD.lastIndex)) {
    WORD.lastIndex = at;
    const match = WORD.exec(line);
    if (match === null) throw new ProtocolError('unbalanced quotes in request');
    const [, plain = '', doubleQuoted = '', singleQuoted = ''] = match;
    words.push(
      plain + doubleQuoted.replace(ESCAPE, unescape) + singleQuoted.replaceAll("\\'", "'"),
    );
  }
  return words;
}

function skipBlanks(line: string, at: number): number {
  BLANKS.lastIndex = at;
  BLANKS.test(line);
  return BLANKS.lastIndex;
}

function unescape(_escape: string, hex: string | undefined, character = ''): string {
  if (hex !== undefined) return String.fromCharCode(Number.parseInt(hex, 16));
  return CONTROL_CHARACTERS[character] ?? character;
}
