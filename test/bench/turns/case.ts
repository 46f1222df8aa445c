import type { Request } from '../../support/resp/raw-client.ts';
import type { ServerProcess } from '../../support/processes/cluster-process.ts';

/** With `tls`, connections to it use TLS. */
export type Member = ServerProcess & { readonly tls?: { readonly ca: string } };

/** A user at one member. */
export type Caller = {
  readonly server: Member;
  readonly user: string;
  /** The user of the same keyspace who may write. It can be `user`. */
  readonly writer: string;
};

/** What a case needs in its keyspace. */
export type Setup = {
  /** The keyspace's memory limit. Default: 1. */
  readonly limitMib?: 1 | 64;
  /** Redis commands that follow `BASE_SEED`. Those that exceed the memory limit are ignored. */
  readonly seed?: () => readonly Request[];
  /** The deadline of the bystander's calls. Only a case under the limits of turns.md may raise it. */
  readonly bystanderTimeoutMs?: number;
};

/** Sends a load, and returns the response to its first request as text. */
export type Send = (caller: Caller, signal: AbortSignal) => Promise<string>;

/** One load, which the benchmark sends as each user to the leader and to a follower. */
export type Case = Setup & {
  readonly name: string;
  /** Returns the Redis commands, row types, batch kinds and gRPC paths that it sends; see cases.ts. */
  readonly covers: () => readonly string[];
  /** Matches the response that shows that the server has done the work. */
  readonly expected: RegExp;
  /** The load is so small that the server has no reason to reject it for its size. */
  readonly isSingle: boolean;
  /** Builds the load, which can take longer than sending it. */
  readonly build: () => Send;
};

/** `wrong` means that the case has not measured what it claims, so its row must be corrected. */
export type Verdict = 'done' | 'denied' | 'overloaded' | 'too large' | 'wrong';

const DENIED = /NOPERM|ACL failure|^PERMISSION_DENIED/;
const OVERLOADED =
  /^(?:RESOURCE_EXHAUSTED|DEADLINE_EXCEEDED|UNAVAILABLE|no response)|ERR (?:not applied|outcome unknown)/;
const TOO_LARGE = /at most|the limit is|split it|smaller|ran for more than/;

export function verdictOf(
  { expected, isSingle }: Pick<Case, 'expected' | 'isSingle'>,
  { user, writer }: Omit<Caller, 'server'>,
  response: string,
): Verdict {
  if (expected.test(response)) return 'done';
  if (user !== writer && DENIED.test(response)) return 'denied';
  if (OVERLOADED.test(response)) return 'overloaded';
  return !isSingle && TOO_LARGE.test(response) ? 'too large' : 'wrong';
}
