// A session's window limits the results that the group stores for it. A sender may send a batch of
// `count` operations if
//
//   sequence === lowestPending || sequence + count - lowestPending <= window
//
// so one batch of any size is always allowed. The state machine rejects other batches with
// WINDOW_EXCEEDED. All members must agree on these numbers, so they are part of the data format.

/** The window of a client's session, in operations. */
export const CLIENT_WINDOW = 8_192;

/** The window of the session in which a member numbers its callers' writes, in operations. */
export const MEMBER_WINDOW = 65_536;
