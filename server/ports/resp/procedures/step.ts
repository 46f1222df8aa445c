// A procedure of the Redis port is a sequence of steps from one connection. Its output has the
// outcomes of the first steps. Both are encoded as RESP arrays of strings.
import { Buffer } from 'node:buffer';
import type { Grant } from '../../access/identity.ts';
import { ProtocolError } from '../protocol/errors.ts';
import { bulk, bulks, type Protocol, type Reply } from '../protocol/reply.ts';
import { RequestParser, encodingOf, type RequestLimits } from '../protocol/request-parser.ts';
import type { Request } from '../protocol/request.ts';

/** One command or one transaction, which the leader evaluates atomically. */
export type Step = {
  /** Who has sent it. The leader checks the commands of its scripts. */
  readonly caller: Omit<Grant, 'keyspace'>;
  /** The protocol of each request. HELLO can change it within a transaction. */
  readonly protocols: readonly Protocol[];
  readonly requests: readonly Request[];
  /** Each watched key, followed by its version. */
  readonly watched: readonly string[];
  /** The scripts that the step uses and that its member can supply. */
  readonly digests: readonly string[];
  /** The scripts that its member supplies, because the leader lacked one. */
  readonly sources: readonly string[];
};

const STATUSES = [
  'done', // There is one reply for each request.
  'changed', // A watched key has changed.
  'aborted', // The step has exceeded a limit. The only reply is the message.
  'needsScripts', // The leader lacks one of the digests.
] as const;

/** Only the status `done` has an effect. */
export type Outcome = {
  readonly status: (typeof STATUSES)[number];
  /** The label of a command that was rejected because only Valkey supports it, or ''. */
  readonly unsupported: string;
  readonly replies: readonly Reply[];
};

/** In the header of a step, the watched keys follow the protocols, three counts and the caller. */
const WATCHED_AT = 6;

/** Above what a connection can cause: 1 MiB of requests, with watched keys and scripts. */
const LIMITS: RequestLimits = { argumentsMax: 32_768, bytesMax: 4 << 20 };

export function encodeStep(step: Step): string {
  const { caller, protocols, requests, watched, digests, sources } = step;
  let encoded = `*${WATCHED_AT + watched.length + digests.length + sources.length}\r\n`;
  encoded += bulk(protocols.join(''));
  for (const { length } of [requests, watched, digests]) encoded += bulk(String(length));
  encoded += bulk(caller.user) + bulk(caller.access);
  for (const texts of [watched, digests, sources]) for (const text of texts) encoded += bulk(text);
  for (const request of requests) encoded += encodingOf(request);
  return encoded;
}

/** The requests refer to `procedure`. @throws CommandError or ProtocolError if it is malformed. */
export function decodeSteps(procedure: Uint8Array): Step[] {
  const arrays = decode(procedure);
  const steps: Step[] = [];
  for (let at = 0, header = arrays[0]; header !== undefined; header = arrays[at]) {
    const digestsAt = WATCHED_AT + countAt(header, 2);
    const sourcesAt = digestsAt + countAt(header, 3);
    const protocols: Protocol[] = [];
    for (const digit of header.text(0)) protocols.push(digit === '3' ? 3 : 2);
    steps.push({
      caller: {
        user: header.text(4),
        access: header.word(5) === 'readwrite' ? 'ReadWrite' : 'ReadOnly',
      },
      protocols,
      requests: arrays.slice(at + 1, (at += 1 + countAt(header, 1))),
      watched: header.texts(WATCHED_AT, digestsAt),
      digests: header.texts(digestsAt, sourcesAt),
      sources: header.texts(sourcesAt),
    });
  }
  if (steps.length === 0) throw new ProtocolError('a procedure has no step');
  return steps;
}

export function encodeOutcome({ status, unsupported, replies }: Outcome): string {
  return bulks([status, unsupported, ...replies]);
}

/** @throws CommandError or ProtocolError if the output is malformed. */
export function decodeOutcomes(output: Uint8Array): Outcome[] {
  return decode(output).map((fields) => {
    const text = fields.text(0);
    const status = STATUSES.find((known) => known === text);
    if (status === undefined) throw new ProtocolError('an outcome has an unknown status');
    return { status, unsupported: fields.text(1), replies: fields.texts(2) };
  });
}

function countAt(header: Request, index: number): number {
  const count = header.integer(index);
  if (typeof count === 'number') return count;
  throw new ProtocolError('a step has no valid header');
}

function decode(bytes: Uint8Array): Request[] {
  const parser = new RequestParser();
  parser.push(
    Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length),
  );
  const arrays: Request[] = [];
  while (!parser.isEmpty) {
    const next = parser.next(LIMITS);
    if (next === undefined || next.length === 0) throw new ProtocolError('an array is incomplete');
    arrays.push(next);
  }
  return arrays;
}
