import { createLogger, format } from 'winston';
import { printable } from '../common/text/printable.ts';
import type { LogOutput } from '../common/process/log-output.ts';
import { transportTo } from '../common/process/log-transport.ts';
import type { Logger, LogFields } from '../common/logging/logger.ts';

/** Creates the operator's logger, which writes JSON or human-readable lines to `output`. */
export function createOperatorLogger(options: {
  readonly level: string;
  readonly format: 'human' | 'json';
  readonly output: Pick<LogOutput, 'write'>;
}): Logger {
  const line =
    options.format === 'json'
      ? format.combine(format.timestamp(), format.json())
      : format.combine(format.timestamp(), format.printf(humanLine));
  const winston = createLogger({
    level: options.level,
    format: line,
    transports: transportTo((text) => {
      options.output.write(text);
    }),
  });
  const at =
    (level: string) =>
    (message: string, fields?: LogFields): void => {
      winston.log(level, message, fields);
    };
  return { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') };
}

function humanLine(info: Readonly<Record<string, unknown>>): string {
  const { timestamp, level, message, ...fields } = info;
  const rest = Object.entries(fields)
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => `${name}=${String(value)}`);
  return printable([String(timestamp), String(level), String(message), ...rest].join(' '));
}
