import { Writable } from 'node:stream';
import { transports, type LoggerOptions } from 'winston';

/** Receives each formatted line, without its line terminator. */
export type LogSink = (line: string) => void;

/** Returns a winston transport that passes each line to `sink`. */
export function transportTo(sink: LogSink): NonNullable<LoggerOptions['transports']> {
  const stream = new Writable({
    decodeStrings: false,
    write(line: string, _encoding, done) {
      sink(line.trimEnd());
      done();
    },
  });
  // winston's types give instances of transports a constructor, which confuses this rule.
  // oxlint-disable-next-line typescript/no-unsafe-class-instance-assignment
  return new transports.Stream({ stream });
}
