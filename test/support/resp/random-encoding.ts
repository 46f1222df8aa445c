import * as fc from 'fast-check';
import type { Words } from './random-commands.ts';
import { encodeRequest } from './raw-client.ts';

const PLAIN = /^[^\0\s"']+$/;
const SINGLE_QUOTABLE = /^[^\0\n\\]*$/;
const ESCAPES: Readonly<Record<string, string>> = {
  '\n': '\\n',
  '\r': '\\r',
  '"': '\\"',
  '\\': '\\\\',
};

const ENCODERS = {
  array: encodeRequest,
  inline: (words: Words) => `${words.map(plain).join(' ')}\r\n`,
  inlineWithBlanks: (words: Words) => `\r\n ${words.map(singleQuoted).join(' \t')} \n`,
  inlineQuoted: (words: Words) => `${words.map(doubleQuoted).join(' ')}\n`,
};

export type Encoding = keyof typeof ENCODERS;

/** Encodings to use in turn. */
export const encodings = fc.array(
  fc.constantFrom<Encoding>('array', 'array', 'inline', 'inlineWithBlanks', 'inlineQuoted'),
  { minLength: 1, maxLength: 5 },
);

/** Chunk lengths to use in turn. With none, the input is not split. */
export const chunkLengths = fc.array(
  fc.oneof(fc.integer({ min: 1, max: 4 }), fc.integer({ min: 1, max: 300 })),
  { maxLength: 6 },
);

/** Returns the bytes of each command. */
export function encodeAll(commands: readonly Words[], inTurn: readonly Encoding[]): string[] {
  return commands.map((words, at) => ENCODERS[inTurn[at % inTurn.length] ?? 'array'](words));
}

export function split(bytes: string, lengths: readonly number[]): string[] {
  const chunks: string[] = [];
  for (let at = 0; at < bytes.length;) {
    const length = lengths[chunks.length % lengths.length] ?? bytes.length;
    chunks.push(bytes.slice(at, (at += length)));
  }
  return chunks;
}

function plain(word: string): string {
  return PLAIN.test(word) ? word : doubleQuoted(word);
}

function singleQuoted(word: string): string {
  return SINGLE_QUOTABLE.test(word) ? `'${word.replaceAll("'", "\\'")}'` : doubleQuoted(word);
}

function doubleQuoted(word: string): string {
  const escaped = word.replaceAll(
    /[^ -~]|["\\]/g,
    (byte) => ESCAPES[byte] ?? `\\x${byte.charCodeAt(0).toString(16).padStart(2, '0')}`,
  );
  return `"${escaped}"`;
}
