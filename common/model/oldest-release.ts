/**
 * The oldest release that this one runs beside in a group, and the newest data format that its
 * members report. A group of an earlier release must be upgraded to it first.
 */
export const OLDEST_PEER_RELEASE = { version: '0.8.0', format: 8 } as const;
