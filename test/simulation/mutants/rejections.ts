import type { WriteCall } from '../../../common/counters/service.ts';
import { Draft } from '../../../server/atomic/service/draft.ts';
import type { Settings } from '../settings.ts';
import { replaced, type Bug } from './bug.ts';
import type { Mutant } from './mutant.ts';

/** Most calls are conditions on a few keys. */
const CONDITIONS: Partial<Settings> = { servers: 3, namedShare: 0.5 };

/** A leader with a long election timeout keeps its role and its clients after it was deposed. */
export const UNNOTICED_DEPOSITIONS: Partial<Settings> = {
  ...CONDITIONS,
  clients: 30,
  thinkMs: 500,
  otherTimeouts: true,
  faultKinds: new Set(['partition', 'pause', 'kill']),
  faultIntervalMs: 2_000,
};

/** Bugs in writes that change nothing and are served without a log entry. */
export const REJECTIONS: readonly Mutant[] = [
  {
    name: 'rejects a resent write without the log',
    bug: {
      local: (local) =>
        replaced(local, { write: (call) => local.write({ ...call, isOnlyCopy: true }) }),
    },
    settings: CONDITIONS,
  },
  {
    name: 'rejects a write with a request ID without the log',
    bug: rejectingAtOnce(({ batch }) => batch.requestId !== undefined),
    settings: CONDITIONS,
  },
  {
    name: 'rejects a write without confirming its leadership',
    bug: rejectingAtOnce(
      ({ batch, isOnlyCopy }) => isOnlyCopy === true && batch.requestId === undefined,
    ),
    settings: UNNOTICED_DEPOSITIONS,
  },
];

/** The leader responds to the selected writes from its applied state, if they change nothing. */
function rejectingAtOnce(isSelected: (call: WriteCall) => boolean): Bug {
  return {
    local: (local, { keyspace, machine }) =>
      replaced(local, {
        write: (call) => {
          const { state, leaderTerm } = machine;
          const draft = new Draft(state, keyspace, { timeMs: state.timeMs, wallTimeMs: 0 });
          const isServed = leaderTerm !== undefined && isSelected(call);
          const results = isServed ? draft.resultsIfUnchanged(call.batch) : undefined;
          if (results === undefined) local.write(call);
          else call.succeeded(results);
        },
      }),
  };
}
