/**
 * The oldest release that this one runs beside in a group, and the newest data format that its
 * members report. A group of an earlier release must be upgraded to it first.
 */
export const OLDEST_PEER_RELEASE = { version: '0.8.0', format: 8 } as const;

/** Supplies the server's --keep-format. Unlike that flag, it does not stop a release that lacks the setting. */
export const KEEP_FORMAT_VARIABLE = 'ATOMIC_KEEP_FORMAT';
