import type { Settings } from '../settings.ts';
import { rewritingRows } from './budgets.ts';
import { withMethods } from './bug.ts';
import type { Mutant } from './mutant.ts';
import { CounterCursor } from '../../../server/atomic/state/values/cursor.ts';

const WITH_EVENTS: Partial<Settings> = { servers: 3, namedShare: 0.9, eventShare: 0.7 };
const REAL = Object.getOwnPropertyDescriptors(CounterCursor.prototype);

/** Bugs in events, draws and the saturating add. */
export const EVENTS: readonly Mutant[] = [
  {
    name: 'counts an event again if it has other keys',
    bug: {
      machine: rewritingRows((row) =>
        row.type === 'once' ? { ...row, key: `once:${row.hashStart}` } : row,
      ),
    },
    settings: WITH_EVENTS,
  },
  {
    name: 'does not recognize the markers of format 8',
    bug: withMethods(CounterCursor.prototype, {
      findKey(key, database) {
        const isMarker = String(key).startsWith('once:');
        REAL.findKey.value?.call(this, isMarker ? 'absent' : key, database);
      },
    }),
    settings: WITH_EVENTS,
  },
  {
    name: 'draws from a balance below its minimum',
    bug: {
      machine: rewritingRows((row) =>
        row.type === 'source' && row.min !== undefined ? { ...row, min: row.min - 1n } : row,
      ),
    },
    settings: WITH_EVENTS,
  },
  {
    name: 'moves a value against the amount of a saturating add',
    bug: {
      machine: rewritingRows((row) =>
        row.type === 'add' ? { ...row, keepsDirection: false } : row,
      ),
    },
    settings: WITH_EVENTS,
  },
];
