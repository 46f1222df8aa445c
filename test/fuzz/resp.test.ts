import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { TTL_MS_MAX } from '../../common/counters/operation.ts';
import { ProtocolError } from '../../server/ports/resp/protocol/errors.ts';
import { RequestParser } from '../../server/ports/resp/protocol/request-parser.ts';
import { budget } from '../support/budget.ts';
import { MemorySession } from '../support/resp/memory-session.ts';
import { chunkLengths, encodeAll, encodings, split } from '../support/resp/random-encoding.ts';
import { elementsOf } from '../support/resp/raw-client.ts';
import { commandSequences, RESP_INPUTS } from './resp-samples.ts';

const RUNS = budget({ short: { seed: 1, numRuns: 150 }, long: { numRuns: 600 } });
const LIMITS = { argumentsMax: 100, bytesMax: 100_000 };

const corrupted = RESP_INPUTS.map((bytes) => Buffer.from(bytes).toString('latin1'));

/** Returns the requests, followed by the message of a protocol error if there is one. */
function parse(chunks: readonly string[], limits = LIMITS): (string[] | string)[] {
  const parser = new RequestParser();
  const requests: string[][] = [];
  const nextRequest = (): string[] | undefined => {
    const next = parser.next(limits);
    return next?.length === 0 ? nextRequest() : next?.texts();
  };
  try {
    for (const chunk of chunks) {
      parser.push(Buffer.from(chunk, 'latin1'));
      for (let next = nextRequest(); next; next = nextRequest()) requests.push(next);
    }
    return requests;
  } catch (thrown) {
    if (!(thrown instanceof ProtocolError)) throw thrown;
    return [...requests, thrown.message];
  }
}

describe('the parser', () => {
  it('returns the commands that were encoded, wherever the input is split', async () => {
    const property = fc.property(
      commandSequences,
      encodings,
      chunkLengths,
      (commands, inTurn, lengths) => {
        expect(parse(split(encodeAll(commands, inTurn).join(''), lengths))).toEqual(commands);
      },
    );
    await fc.assert(property, RUNS);
  });

  it('treats malformed input the same, wherever it is split', async () => {
    const syntax = fc.constantFrom(
      '*1',
      '*2',
      '$1',
      '$0',
      '\r\n',
      '\r',
      '\n',
      '"',
      "'",
      '\\',
      ' ',
      'a',
      '-',
      '1111111111',
    );
    const inputs = fc.oneof(corrupted, fc.string({ unit: syntax, maxLength: 30, size: 'max' }));
    const limits = fc.constantFrom(LIMITS, { argumentsMax: 3, bytesMax: 20 });
    const property = fc.property(inputs, chunkLengths, limits, (input, lengths, limit) => {
      expect(parse(split(input, lengths), limit)).toEqual(parse([input], limit));
    });
    await fc.assert(property, { ...RUNS, numRuns: RUNS.numRuns * 10 });
  });

  it.each([
    ['a line', 'a'.repeat(65_537), 'too big inline request'],
    ['an array header', `*${'1'.repeat(30)}`, 'invalid multibulk length'],
    ['a string header', `*1\r\n$${'1'.repeat(30)}`, 'invalid bulk length'],
    ['an array', '*101\r\n', 'at most 100 arguments'],
    ['a string', '*1\r\n$100001\r\n', 'at most 100000 bytes'],
    [
      'the sum of strings',
      `*2\r\n$60000\r\n${'a'.repeat(60_000)}\r\n$60000\r\n`,
      'at most 100000 bytes',
    ],
  ])('rejects %s that is too long before it is complete', (_what, input, message) => {
    expect(parse([input])).toEqual([expect.stringContaining(message)]);
  });

  // A regular expression that backtracks would overflow its stack or not terminate.
  it('parses the longest lines of every repetitive form', () => {
    for (const unit of ['a', ' ', '\v', 'a\v', '\\', '\\x', '\\"', "\\'", '""', "a''"]) {
      const body = unit.repeat(65_000 / unit.length);
      for (const line of [body, `"${body}`, `'${body}`, `${body}"`]) {
        expect(parse([`${line}\n`]).length).toBeLessThanOrEqual(1);
      }
    }
  });
});

// `MemorySession` throws if a command writes an invalid row, which would stop every member.
describe('the commands', () => {
  it('write only valid rows and give one reply each, whatever their arguments', async () => {
    const limits = [TTL_MS_MAX, TTL_MS_MAX + 1, TTL_MS_MAX / 1_000, Date.UTC(2026, 0) + TTL_MS_MAX];
    const argument = fc.oneof(
      fc.constantFrom(
        ...limits.map(String),
        '',
        '\xff',
        '\xc3\xa9',
        'k'.repeat(512),
        'k'.repeat(513),
        '__proto__',
      ),
      fc.bigInt({ min: -(2n ** 63n) - 1n, max: 2n ** 63n }).map(String),
    );
    const replacements = fc.array(fc.tuple(fc.nat(7), argument), { minLength: 1 });
    const property = fc.property(commandSequences, replacements, (original, inTurn) => {
      const commands = original.map((words, at) => {
        const [index = 0, text = ''] = inTurn[at % inTurn.length] ?? [];
        return words.toSpliced(1 + index, 1, text);
      });
      const output = new MemorySession().send(encodeAll(commands, ['array']).join('')).join('');
      expect(elementsOf(`*\r\n${output}`)).toHaveLength(commands.length);
    });
    await fc.assert(property, RUNS);
  });

  it('give well-formed replies to corrupted input, and none after a protocol error', async () => {
    const property = fc.property(corrupted, (input) => {
      const replies = new MemorySession().send(input);
      expect(elementsOf(`*\r\n${replies.join('')}`)).toEqual(replies);
      expect(replies.slice(0, -1).join('')).not.toContain('-ERR Protocol error');
    });
    await fc.assert(property, { ...RUNS, numRuns: RUNS.numRuns * 5 });
  });
});
