import * as fc from 'fast-check';
import { COMMANDS } from '../../server/ports/resp/commands/table.ts';
import { encodeRequest } from '../support/resp/raw-client.ts';
import { awkwardBytes, awkwardInteger, awkwardText } from './awkward-values.ts';
import { commandSequences } from './resp-samples.ts';

const OPTIONS = (
  'NX XX GT LT GET EX PX EXAT PXAT KEEPTTL IFEQ IFNE MATCH COUNT TYPE AUTH SETNAME LIB-NAME LIB-VER ' +
  'SHARED PERMITS default stock 2 3'
).split(' ');
/** Commands that are not in the table, with their arity. */
const OTHER_COMMANDS = ['multi', 'exec', 'discard', 'reset', 'client', 'eval'].map((name) => {
  return [name, { arity: -1 }] as const;
});
const VALID_COMMANDS = (await fc.sample(commandSequences, { seed: 1, numRuns: 50 })).flat();
const PATHS = ['/', '/healthz', '/readyz', '/metrics', '/status.json', '/raft_stat/Atomic'];

/** Generates well-formed Redis commands with awkward arguments. The last command is QUIT. */
export function awkwardCommands(): fc.Arbitrary<Uint8Array> {
  const awkward = fc.oneof(awkwardBytes(), awkwardInteger.map(String));
  const argument = fc.oneof(fc.constantFrom(...OPTIONS), awkward);
  const fromTable = [...COMMANDS, ...OTHER_COMMANDS].map(([name, { arity }]) => {
    const words = name.split('|');
    const minLength = Math.abs(arity) - words.length;
    const maxLength = arity < 0 ? minLength + 4 : minLength;
    return fc.array(argument, { minLength, maxLength }).map((rest) => [...words, ...rest]);
  });
  // Random arguments seldom form a valid list of options, so also replace one word of a valid command.
  const changed = fc
    .tuple(fc.constantFrom(...VALID_COMMANDS), fc.nat(), awkward)
    .map(([words, at, word]) => words.toSpliced(at % (words.length + 1), 1, word));
  const commands = fc.array(fc.oneof(fc.oneof(...fromTable), changed), { minLength: 1 });
  const transaction = commands.map((all) => [['MULTI'], ...all.slice(0, 3), ['EXEC']]);
  return fc.tuple(commands, transaction).map((parts) => {
    return Buffer.from([...parts.flat(), ['QUIT']].map(encodeRequest).join(''), 'latin1');
  });
}

/** Generates an HTTP request with an awkward path, query or header, which closes its connection. */
export function awkwardHttpRequests(): fc.Arbitrary<Uint8Array> {
  const inUrl = (valid: readonly string[]): fc.Arbitrary<string> =>
    fc.oneof(
      fc.constantFrom(...valid),
      awkwardText(valid).map(encodeURI),
      awkwardBytes(valid).map((text) => text.replaceAll(/[^!-~\x80-\xff]/g, '%')),
    );
  return fc
    .record({
      method: fc.constantFrom('GET', 'GET', 'HEAD', 'POST', 'OPTIONS'),
      path: inUrl([...PATHS, '//', 'http://a/']),
      group: inUrl(['Atomic']),
      samples: inUrl(['0', '9999']),
      header: fc.constantFrom('Accept', 'Accept-Encoding', 'Host', 'Origin', 'If-None-Match'),
      value: inUrl(['text/html', 'gzip']),
    })
    .map(({ method, path, group, samples, header, value }) => {
      const line = `${method} ${path}?group=${group}&samples=${samples} HTTP/1.1`;
      const headers = `${header}: ${value}\r\nHost: 127.0.0.1\r\nConnection: close`;
      return Buffer.from(`${line}\r\n${headers}\r\n\r\n`, 'latin1');
    });
}
