/** The cause and the remedy of the error for data in a format that was never released. */
export const DEVELOPMENT_DATA =
  'a development build wrote it, and this version cannot read that format; list the counters with ' +
  'that build, and write them to a new group that starts with empty data directories';
