/** The cause and the remedy of the error for data in a format that no server reads. */
export const DEVELOPMENT_DATA =
  'version 0.1.0 wrote it; copy its counters into an empty group with `npm run migrate` ' +
  '(docs/guides/upgrades.md#data-of-010)';
