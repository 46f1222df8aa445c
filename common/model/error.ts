import { RAFT_ERROR_NUMBERS, type RaftErrorCode, type Rejection } from './rejection.ts';

export type { RaftErrorCode } from './rejection.ts';

/**
 * A failed Raft operation, with braft's error name (`code`) and number. Callers should branch on
 * `code` and `outcome`, not on the message.
 */
export class RaftError extends Error {
  override readonly name = 'RaftError';
  /** The cause, such as EPERM (usually: not the leader), EBUSY or EINVAL. */
  readonly code: RaftErrorCode;
  /** The numeric value of `code`, from braft or from Linux errno. */
  readonly number: number;
  /**
   * `notProposed`: the call had no effect. `unknown`: it may take effect, so a retry could repeat
   * it.
   */
  readonly outcome: 'notProposed' | 'unknown';
  /** The leader at which to retry, if known, as `host:port:index:role`. */
  readonly leader: string | undefined;

  constructor(
    code: RaftErrorCode,
    message: string,
    details: {
      outcome?: 'notProposed' | 'unknown';
      leader?: string | undefined;
      cause?: unknown;
    } = {},
  ) {
    super(message, details.cause === undefined ? {} : { cause: details.cause });
    this.code = code;
    this.number = RAFT_ERROR_NUMBERS[code];
    this.outcome = details.outcome ?? 'notProposed';
    this.leader = details.leader;
  }

  /** Converts a rejection from the core into an error. */
  static from(rejection: Rejection): RaftError {
    const { code, text, outcome, leader } = rejection;
    return new RaftError(code, text, { outcome, leader });
  }
}

/** Returns `error` if it is a RaftError; otherwise wraps it in one with code EIO. */
export function asRaftError(error: unknown): RaftError {
  if (error instanceof RaftError) return error;
  return new RaftError('EIO', messageOf(error), { cause: error });
}

/** Throws the failure of an entry that writes have waited for as theirs, with outcome `notProposed`. */
export function throwAsNotProposed(cause: unknown): never {
  const { code, message } = asRaftError(cause);
  throw new RaftError(code, message, { cause });
}

/** Returns the message of a thrown value. */
export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/**
 * Returns the code of a Node error, such as ENOENT. Avoids `instanceof`, which fails under jest.
 */
export function systemErrorCode(error: unknown): string {
  const isCoded = typeof error === 'object' && error !== null && 'code' in error;
  return isCoded ? String(error.code) : '';
}
