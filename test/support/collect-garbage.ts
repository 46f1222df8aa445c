import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

setFlagsFromString('--expose-gc');
// The code of earlier test files would otherwise be freed between two measurements.
setFlagsFromString('--no-flush-bytecode');

/** Runs a full garbage collection, although Jest's process was started without `--expose-gc`. */
export const collectGarbage = runInNewContext('gc') as () => void;
