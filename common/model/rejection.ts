import type { PeerId } from './ids.ts';

/**
 * braft's error names and numbers (errno.proto; those below 10000 are Linux errno values). Callers
 * branch on the names; the numbers are used on the wire and in exit codes.
 */
export const RAFT_ERROR_NUMBERS = {
  EPERM: 1,
  ENOENT: 2,
  EINTR: 4,
  EIO: 5,
  EAGAIN: 11,
  EACCES: 13,
  EBUSY: 16,
  EEXIST: 17,
  EINVAL: 22,
  ENOSPC: 28,
  ERANGE: 34,
  ENODATA: 61,
  ESHUTDOWN: 108,
  ETIMEDOUT: 110,
  EHOSTDOWN: 112,
  EHOSTUNREACH: 113,
  ESTALE: 116,
  ECANCELED: 125,
  ERAFTTIMEDOUT: 10001,
  ESTATEMACHINE: 10002,
  ECATCHUP: 10003,
  ELEADERREMOVED: 10004,
  ESETPEER: 10005,
  ENODESHUTDOWN: 10006,
  EHIGHERTERMREQUEST: 10007,
  EHIGHERTERMRESPONSE: 10008,
  EBADNODE: 10009,
  EVOTEFORCANDIDATE: 10010,
  ENEWLEADER: 10011,
  ELEADERCONFLICT: 10012,
  ETRANSFERLEADERSHIP: 10013,
  ELOGDELETED: 10014,
  ENOMOREUSERLOG: 10015,
  EREADONLY: 10016,
} as const;

/** @useDeclaredType */
export type RaftErrorCode = keyof typeof RAFT_ERROR_NUMBERS;

/** The reason for a rejected request or a role change (braft Status). */
export type Rejection = {
  readonly code: RaftErrorCode;
  readonly text: string;
  /**
   * `notProposed`: the request had no effect. `unknown`: it was proposed and this or a later leader
   * may still commit it, so a retry may apply it twice.
   */
  readonly outcome: 'notProposed' | 'unknown';
  /** The leader at which to retry, if known. */
  readonly leader?: PeerId;
};
