/** The first format version of the counters' data. Development builds used 1 to 4. */
export const FIRST_FORMAT = 5;

/**
 * The format version that follows that of release 0.2.0. It sweeps each keyspace separately, omits
 * the large outputs of procedures, and has sequences, texts, databases, refunds and debt. It remembers
 * settlements, and the rate of each bucket.
 */
export const SECOND_FORMAT = 6;
