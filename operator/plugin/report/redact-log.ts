import { z } from 'zod';
import { printable } from '../../../common/text/printable.ts';
import { parseMessage } from '../../observation/jobs/job-state.ts';
import { redactObject } from './redact-object.ts';
import { keepOnly, mapFields, OMITTED, oneOf, redactText } from './redact-text.ts';

const entrySchema = z.looseObject({ level: z.string(), message: z.string() });
type Entry = z.output<typeof entrySchema>;

/** Returns what a report keeps of a line, or undefined to omit the line. */
export type LineFilter = (line: string) => string | undefined;

const HUMAN_LINE = /^([\d-]{10} [\d:.]{12}) ([A-Z]{4,5}) {1,2}(.*?)((?: \w+=.*)?)$/;
/** The human format escapes quotes but not backslashes. Parsing stops at a malformed field. */
const HUMAN_FIELD = / (\w+)=(?:"(.*?)(?<!\\)"|([^\s"]+))(?= |$)/gy;
/** The fields that are kept besides numbers. An audit line's `request`, for one, can name keys. */
const SERVER_FIELDS = oneOf(`time level message field_message reason error code type kind group peer
  peers leader by address version dataPath path folder keyspace rules subjects revision names until
  caller method result relayTo`);
const AUDIT_FIELDS = oneOf('time level message caller address method result relayTo repeated');
/** What our programs and Node.js print without the logger when they fail. */
const FAILURE_LINE = /^(atomic(-server)?: |FATAL ERROR: | {4}at .*:\d+:\d+\)?$)/;

/** The operator's messages that concern no particular cluster, besides those about its Lease. */
const PROCESS_MESSAGE = /^(synced|stopping|waiting for the CRDs|list or watch failed, retrying)$/;
/** The error in these lines may be about any cluster. */
const CRASH_MESSAGE =
  /^((uncaught exception|the operator failed), exiting|an operator component failed)$/;

/** Filters a log, and says in a last line how many lines that omitted. */
export function redactLog(text: string, filter: LineFilter): string {
  // A line without its end was cut by the size limit, perhaps within the name of another cluster.
  const lines = text.split('\n').slice(0, -1);
  const kept = lines.flatMap((line) => filter(line) ?? []);
  const summary = { message: 'end of the log', omittedLines: lines.length - kept.length };
  return printable([...kept, JSON.stringify(summary), ''].join('\n'));
}

/** Filters a line of a server or a Job. Lines of both log formats become JSON. */
export function serverLine(line: string): string | undefined {
  if (line.includes('Handled operation')) return undefined;
  const entry = parseLine(line);
  if (entry === undefined) return FAILURE_LINE.test(line) ? redactText(line) : undefined;
  const allowed = entry.message === 'administrative call' ? AUDIT_FIELDS : SERVER_FIELDS;
  const isFigure = (name: string, value: unknown): boolean =>
    !/^(prefix|key|user)$/.test(name) && /^([\d.]+|true|false)$/.test(String(value));
  return lineOf(
    mapFields(entry, (name, value) =>
      allowed.test(name) || isFigure(name, value) ? value : OMITTED,
    ),
  );
}

/** Keeps the operator's lines about itself, and those about `cluster`, which is `NAMESPACE/NAME`. */
export function operatorLines(cluster: string): LineFilter {
  return (line) => {
    const entry = parseLine(line);
    if (entry === undefined) return undefined;
    if ('object' in entry) return entry['object'] === cluster ? lineOf(entry) : undefined;
    if ('lease' in entry || PROCESS_MESSAGE.test(entry.message)) return lineOf(entry);
    if (!CRASH_MESSAGE.test(entry.message)) return undefined;
    // The human format escapes line breaks.
    const stack = String(entry['error'])
      .split(/\n|\\n/)
      .filter((one) => FAILURE_LINE.test(one));
    return lineOf({ ...keepOnly(entry, oneOf('time level message part')), stack });
  };
}

function parseLine(line: string): Entry | undefined {
  if (line.startsWith('{')) return parseMessage(entrySchema, line);
  const [, time, level = '', message, rest = ''] = HUMAN_LINE.exec(line) ?? [];
  if (message === undefined) return undefined;
  const head = { time, level: level.toLowerCase(), message };
  const fields = parseFields(rest);
  // Messages are not quoted, so the rest of an omitted text can look like fields.
  const isCut = redactText(message) !== message;
  return isCut ? { ...head, object: fields['object'] } : { ...head, ...fields };
}

function parseFields(text: string): Record<string, string> {
  const fields: Record<string, string> = {};
  for (const [, name = '', quoted, word = ''] of text.matchAll(HUMAN_FIELD)) {
    const value = quoted ?? word;
    fields[name === 'message' ? 'field_message' : name] ??= value;
    // This field, too, may be a part of such a message.
    if (redactText(value) !== value) break;
  }
  return fields;
}

function lineOf(entry: object): string {
  return JSON.stringify(redactObject(entry));
}
