// A procedure of the Redis port is a sequence of steps from one connection. Its output has the
// outcomes of the first steps. Both are encoded as RESP arrays of strings.
import { Buffer } from 'node:buffer';
import type { Grant } from '../../access/identity.ts';
import type { Client, LeaderPlan } from '../commands/command.ts';
import { ProtocolError } from '../protocol/protocol-error.ts';
import { array, bulk, error, type Protocol, type Reply } from '../protocol/reply.ts';
import { RequestParser, type Request, type RequestLimits } from '../protocol/request-parser.ts';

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

/** How to execute a command or a transaction at the leader. */
export type StepPlan = {
  readonly step: Omit<Step, 'caller' | 'sources'>;
  readonly reply: (outcome: Outcome) => Reply;
  /** See `OperationsPlan`. */
  readonly changesClient?: boolean;
  /** The earlier commands of the connection must be applied before the step is sent. */
  readonly startsProcedure?: boolean;
};

/** In the header of a step, the watched keys follow the protocols, three counts and the caller. */
const WATCHED_AT = 6;

/** Above what a connection can cause: 1 MiB of requests, with watched keys and scripts. */
const LIMITS: RequestLimits = { argumentsMax: 32_768, bytesMax: 4 << 20 };

/** Returns the plan of a single command that the leader evaluates. */
export function stepPlanOf(
  request: Request,
  { digests = [], onReply }: Omit<LeaderPlan, 'run'>,
  { protocol, sentUnsupported }: Client,
): StepPlan {
  return {
    step: { protocols: [protocol], requests: [request], watched: [], digests },
    reply: ({ status, unsupported, replies: [reply = ''] }) => {
      if (unsupported !== '') sentUnsupported(unsupported);
      if (status !== 'done') return error(reply);
      onReply?.(reply);
      return reply;
    },
  };
}

export function encodeStep(step: Step): string {
  const { caller, protocols, requests, watched, digests, sources } = step;
  const counts = [protocols.join(''), requests.length, watched.length, digests.length].map(String);
  const header = [...counts, caller.user, caller.access, ...watched, ...digests, ...sources];
  return encode(header) + requests.map(encode).join('');
}

/** @throws ProtocolError if the procedure is malformed. */
export function decodeSteps(procedure: Uint8Array): Step[] {
  const arrays = decode(procedure);
  const steps: Step[] = [];
  for (let at = 0, header = arrays[0]; header !== undefined; header = arrays[at]) {
    const [count, watched, digests] = header.slice(1, 4).map(Number);
    if (count === undefined || watched === undefined || digests === undefined || !(count >= 0)) {
      throw new ProtocolError('a step has no valid header');
    }
    const [user = '', access] = header.slice(4, WATCHED_AT);
    const digestsAt = WATCHED_AT + watched;
    steps.push({
      caller: { user, access: access === 'ReadWrite' ? access : 'ReadOnly' },
      protocols: Array.from(header[0], (digit) => (digit === '3' ? 3 : 2)),
      requests: arrays.slice(at + 1, (at += 1 + count)),
      watched: header.slice(WATCHED_AT, digestsAt),
      digests: header.slice(digestsAt, digestsAt + digests),
      sources: header.slice(digestsAt + digests),
    });
  }
  return steps;
}

export function encodeOutcome({ status, unsupported, replies }: Outcome): string {
  return encode([status, unsupported, ...replies]);
}

/** @throws ProtocolError if the output is malformed. */
export function decodeOutcomes(output: Uint8Array): Outcome[] {
  return decode(output).map(([text, unsupported = '', ...replies]) => {
    const status = STATUSES.find((known) => known === text);
    if (status === undefined) throw new ProtocolError('an outcome has an unknown status');
    return { status, unsupported, replies };
  });
}

function encode(strings: readonly string[]): string {
  return array(strings.map(bulk));
}

function decode({ buffer, byteOffset, length }: Uint8Array): Request[] {
  const parser = new RequestParser();
  parser.push(Buffer.from(buffer, byteOffset, length).toString('latin1'));
  const arrays: Request[] = [];
  while (!parser.isEmpty) {
    const next = parser.next(LIMITS);
    if (next === undefined || next === 'empty') throw new ProtocolError('an array is incomplete');
    arrays.push(next);
  }
  return arrays;
}
