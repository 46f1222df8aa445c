import { RaftError } from '../model/error.ts';
import { DEVELOPMENT_DATA } from './development-data.ts';

/**
 * A snapshot has a format of version 0.1.0, which no server reads. The data is intact, so
 * nothing may report it as corrupt, or repair, replace or delete it.
 */
export class OlderFormatError extends RaftError {
  /** @param subject - such as "the snapshot". */
  constructor(subject: string) {
    super('EINVAL', `${subject} has an older data format: ${DEVELOPMENT_DATA}`);
  }
}
