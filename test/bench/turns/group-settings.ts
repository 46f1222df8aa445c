// What the group and the senders of the cases must agree on.

/** The password of every user. */
export const PASSWORD = 'a-password-for-the-benchmark';
/** A user without a memory limit. */
export const UNLIMITED = 'unlimited';
/** A sender disconnects this long after the first response. The rest would only repeat the work. */
export const LOAD_MS_MAX = 300;
