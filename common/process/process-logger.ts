import { Writable } from 'node:stream';
import { createLogger, format, transports, type Logform } from 'winston';
import { RepeatLimit, type RepeatRule } from '../logging/log-limiter.ts';
import type { LogFields, Logger } from '../logging/logger.ts';
import type { LogOutput } from './log-output.ts';
import { shortPeerIds } from '../model/peer-id.ts';

export type LogLevel = keyof Logger;

export type LoggerOptions = {
  /** The least severe level that is logged. */
  readonly level: LogLevel;
  readonly format: 'human' | 'json';
  readonly output: Pick<LogOutput, 'write'>;
  /** Neither the level nor the limit on repeats drops an `info` line with this message. */
  readonly auditMessage?: string;
  /** Lines that differ in one of these fields are not repeats of one another. */
  readonly subjectFields?: readonly string[];
  /** Returns Unix time in milliseconds. Default: the system's clock. */
  readonly now?: () => number;
};

/** What the formats receive. The fields are nested, so that winston gives no name a meaning. */
type Entry = Logform.TransformableInfo & {
  readonly time: string;
  readonly message: string;
  readonly fields: LogFields;
};

/** Every setting includes `audit`, whose lines are written as `info`. */
const LEVELS = { audit: 0, error: 1, warn: 2, info: 3, debug: 4 };

const REPEATS: RepeatRule = { linesMax: 20, intervalMs: 10_000, keysMax: 1_000, whenFull: 'log' };

/** These characters could forge log lines or control a terminal. */
const UNPRINTABLE = /[\p{Control}\p{Bidi_Control}\p{Surrogate}\u2028\u2029]/gu;

/** Callers choose these values, so the format `human` does not take them for peer IDs. */
const EXACT_FIELDS = new Set(['key', 'prefix', 'subjects']);

/** Creates the logger of a server or an operator. See docs/guides/monitoring.md#log-lines. */
export function createProcessLogger(options: LoggerOptions): Logger {
  const { output, auditMessage, subjectFields = [], now = Date.now } = options;
  const stream = new Writable({
    decodeStrings: false,
    write(line: string, _encoding, done) {
      output.write(line.trimEnd());
      done();
    },
  });
  const winston = createLogger({
    levels: LEVELS,
    level: options.level,
    format: limitRepeats(new RepeatLimit({ now }, REPEATS), subjectFields),
    // winston's types give instances of transports a constructor, which confuses this rule.
    // oxlint-disable-next-line typescript/no-unsafe-class-instance-assignment
    transports: new transports.Stream({ stream, format: lineFormat(options.format) }),
  });
  const logAt = (level: LogLevel): Logger[LogLevel] => {
    // winston applies the logger's format before its level, so a disabled line would still cost time.
    const isEnabled = winston.isLevelEnabled(level);
    return (message, fields = {}) => {
      const isAudit = level === 'info' && message === auditMessage;
      if (!isEnabled && !isAudit) return;
      const time = new Date(now()).toISOString();
      winston.log({ time, level: isAudit ? 'audit' : level, message, fields });
    };
  };
  return { debug: logAt('debug'), info: logAt('info'), warn: logAt('warn'), error: logAt('error') };
}

/** Resolves `auto` to `human` on a terminal and to `json` otherwise. */
export function chosenFormat(
  given: 'auto' | 'human' | 'json',
  isTerminal: boolean,
): 'human' | 'json' {
  if (given !== 'auto') return given;
  return isTerminal ? 'human' : 'json';
}

/** Drops repeated lines. The first line of the next interval says how many were omitted. */
function limitRepeats(limit: RepeatLimit, subjectFields: readonly string[]): Logform.Format {
  return format((info) => {
    const { level, message, fields } = info as Entry;
    if (level === 'audit') return { ...info, level: 'info' };
    const subject = subjectFields.map((name) => fields[name]);
    const omitted = limit.admit([level, message, ...subject].join(' '));
    if (omitted === undefined) return false;
    return omitted === 0 ? info : { ...info, fields: { ...fields, omitted } };
  })();
}

function lineFormat(name: LoggerOptions['format']): Logform.Format {
  if (name === 'human') return format.printf((info) => humanLine(info as Entry));
  const flatten = format((info) => flattened(info as Entry));
  return format.combine(flatten(), format.json({ deterministic: false }));
}

function flattened({ fields, ...head }: Entry): Logform.TransformableInfo {
  const line: Logform.TransformableInfo = head;
  for (const [name, value] of Object.entries(fields)) {
    line[Object.hasOwn(line, name) ? `field_${name}` : name] = value;
  }
  return line;
}

function humanLine({ time, level, message, fields }: Entry): string {
  const head = `${time.replace('T', ' ').replace('Z', '')} ${level.toUpperCase().padEnd(5)}`;
  const pairs = Object.entries(fields)
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => {
      const text = String(value);
      return `${name}=${quoted(EXACT_FIELDS.has(name) ? text : shortPeerIds(text))}`;
    });
  return [head, escaped(shortPeerIds(message)), ...pairs].join(' ');
}

function quoted(value: string): string {
  return /^[\w.:@/+,-]+$/.test(value) ? value : `"${escaped(value).replaceAll('"', '\\"')}"`;
}

function escaped(text: string): string {
  return text.replaceAll(UNPRINTABLE, (character) => {
    if (character === '\n') return '\\n';
    return `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
  });
}
