// The server of an invented next release, in which `delete` is an operation of a new format version.
import { SECOND_FORMAT } from '../../../common/counters/format.ts';
import { OPERATIONS } from '../../../common/counters/operations/table.ts';

Object.assign(OPERATIONS.delete, { since: SECOND_FORMAT + 1 });
await import('../../../server/main.ts');
