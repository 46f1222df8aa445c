/** The first format version of the counters' data. Development builds used 1 to 4. */
export const FIRST_FORMAT = 5;
