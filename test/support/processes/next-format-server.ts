// The server of an invented next release, in which `delete` is an operation of a new format version.
import { SECOND_FORMAT } from '../../../proto/counters/format.ts';
import { OPERATIONS } from '../../../proto/counters/operations/table.ts';

Object.assign(OPERATIONS.delete, { since: SECOND_FORMAT + 1 });
await import('../../../server/main.ts');
