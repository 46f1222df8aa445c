/** What the report counts, to show that the runs have reached it. */
export const LOCK_EVENTS = [
  'a lock is granted',
  'a wait for a lock outlasts a call',
  'a wait for a lock times out',
  'a wait for a lock is cancelled',
  'a short wait is repeated',
  'a repeated wait gets its lock',
  'an unlock overtakes a request',
  'a token gets a lock after its unlock',
  'a holder repeats its token',
  'a holder extends its lock',
  'a holder abandons its lock',
] as const;

export type LockEvent = (typeof LOCK_EVENTS)[number];
