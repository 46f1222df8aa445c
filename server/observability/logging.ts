import { createLogger, format, type Logger as WinstonLogger } from 'winston';
import { AUDIT_MESSAGE } from '../ports/grpc/listener/audit-log.ts';
import { transportTo, type LogSink } from '../../common/process/log-transport.ts';
import type { LogFields, Logger } from '../raft/index.ts';
import { RepeatLimit, type RepeatRule } from '../../common/logging/log-limiter.ts';

/** The levels, most severe first. */
const LEVELS = ['error', 'warn', 'info', 'debug'] as const;
export type LogLevel = (typeof LEVELS)[number];

export type LoggingOptions = {
  readonly level: LogLevel;
  readonly format: 'human' | 'json';
  /** Returns Unix time in milliseconds, for timestamps and rate limiting. */
  readonly now: () => number;
  readonly sink: LogSink;
};

/** Limits the lines with the same level and message, whatever their fields. */
const SAME_LINES: RepeatRule = {
  linesMax: 20,
  intervalMs: 10_000,
  keysMax: 1_000,
  whenFull: 'log',
};

/** Creates the server's winston logger, which writes one human-readable or JSON line per event. */
export function createServerLogger(options: LoggingOptions): Logger {
  const winston = createLogger({
    level: 'debug',
    format: options.format === 'json' ? jsonLine(options.now) : humanLine(options.now),
    transports: transportTo(options.sink),
  });
  return limited(winston, options);
}

/** Resolves `auto` to `human` on a terminal and to `json` otherwise. */
export function chosenFormat(
  given: 'auto' | 'human' | 'json',
  isTerminal: boolean,
): 'human' | 'json' {
  if (given !== 'auto') return given;
  return isTerminal ? 'human' : 'json';
}

/**
 * Applies the level and rate-limits repeated messages, except to the audit log. The first line of the
 * next window reports how many were omitted.
 */
function limited(winston: WinstonLogger, { now, level: lowest }: LoggingOptions): Logger {
  const limit = new RepeatLimit({ now }, SAME_LINES);
  const logAt =
    (level: LogLevel) =>
    (message: string, fields: LogFields = {}): void => {
      if (message === AUDIT_MESSAGE) {
        winston.log(level, message, { fields });
        return;
      }
      if (LEVELS.indexOf(level) > LEVELS.indexOf(lowest)) return;
      const omitted = limit.admit(`${level} ${message}`);
      if (omitted === undefined) return;
      winston.log(level, message, { fields: omitted === 0 ? fields : { ...fields, omitted } });
    };
  return { debug: logAt('debug'), info: logAt('info'), warn: logAt('warn'), error: logAt('error') };
}

function jsonLine(now: () => number) {
  return format.printf(({ level, message, ...rest }) => {
    const line: Record<string, unknown> = { time: new Date(now()).toISOString(), level, message };
    for (const [name, value] of Object.entries(fieldsOf(rest))) {
      line[Object.hasOwn(line, name) ? `field_${name}` : name] = value;
    }
    return JSON.stringify(line);
  });
}

function humanLine(now: () => number) {
  return format.printf(({ level, message, ...rest }) => {
    const time = new Date(now()).toISOString().replace('T', ' ').replace('Z', '');
    const fields = Object.entries(fieldsOf(rest))
      .filter(([, value]) => value !== undefined)
      .map(([name, value]) => ` ${name}=${quoted(String(value))}`)
      .join('');
    return `${time} ${level.toUpperCase().padEnd(5)} ${escaped(String(message))}${fields}`;
  });
}

function fieldsOf(rest: { readonly [key: string]: unknown }): LogFields {
  return (rest['fields'] ?? {}) as LogFields;
}

function quoted(value: string): string {
  return /^[\w.:@/+,-]+$/.test(value) ? value : `"${escaped(value).replaceAll('"', '\\"')}"`;
}

/**
 * Escapes line breaks and control characters, which could forge log lines or control a terminal.
 */
function escaped(text: string): string {
  return text.replaceAll(/[\p{Cc}\u2028\u2029]/gu, (character) => {
    if (character === '\n') return '\\n';
    return `\\u${(character.codePointAt(0) ?? 0).toString(16).padStart(4, '0')}`;
  });
}
