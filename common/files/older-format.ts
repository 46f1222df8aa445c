import { RaftError } from '../model/error.ts';

/** The remedy for data in a format that this version no longer reads. */
export const OLDER_FORMAT_STEPS =
  'convert it with version 0.5.0: start every member with that version, or restore the backup ' +
  'with it; twice, write to any key and run `atomic admin snapshot` for each member; then take a ' +
  'new backup (docs/guides/upgrades.md#data-of-older-formats)';

/**
 * A snapshot or a log entry has a format that this version no longer reads. The data is intact, so
 * nothing may report it as corrupt, or repair, replace or delete it.
 */
export class OlderFormatError extends RaftError {
  /** @param subject - such as "the snapshot". */
  constructor(subject: string) {
    super(
      'EINVAL',
      `${subject} has an older data format, which this version does not read; ${OLDER_FORMAT_STEPS}`,
    );
  }
}
