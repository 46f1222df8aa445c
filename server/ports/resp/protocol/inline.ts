import { ProtocolError } from './errors.ts';

const BLANKS = /[ \t\r\v\f]*/y;
/** Unquoted text, or text in double or in single quotes. Adjacent parts form one argument. */
const PART = /([^ \t\r"']+)|"((?:\\.|[^"\\])*)"|'((?:\\'|\\(?!')|[^'\\])*)'/sy;
const SEPARATORS = ' \t\r';
const ESCAPE = /\\(?:x([\da-fA-F]{2})|(.))/gs;
const CONTROL_CHARACTERS: Readonly<Record<string, string>> = {
  n: '\n',
  r: '\r',
  t: '\t',
  b: '\b',
  a: '\x07',
};

/**
 * Splits an inline command into its arguments, with the quoting rules of Valkey.
 *
 * @throws ProtocolError if a quote is not closed.
 */
export function splitInline(line: string): string[] {
  const words: string[] = [];
  for (let at = skipBlanks(line, 0); at < line.length; at = skipBlanks(line, at)) {
    let word = '';
    for (; at < line.length && !SEPARATORS.includes(line.charAt(at)); at = PART.lastIndex) {
      word += readPart(line, at);
    }
    words.push(word);
  }
  return words;
}

function readPart(line: string, at: number): string {
  PART.lastIndex = at;
  const match = PART.exec(line);
  if (match === null) throw new ProtocolError('unbalanced quotes in request');
  const [, plain, doubleQuoted, singleQuoted = ''] = match;
  return plain ?? doubleQuoted?.replace(ESCAPE, unescape) ?? singleQuoted.replaceAll("\\'", "'");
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
