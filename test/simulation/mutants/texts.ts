import { Buffer } from 'node:buffer';
import { DATABASE_FLAGS } from '../../../common/counters/rows.ts';
import { CounterCursor } from '../../../server/atomic/state/values/cursor.ts';
import type { Settings } from '../settings.ts';
import { rewritingRows } from './budgets.ts';
import { withMethods } from './bug.ts';
import type { Mutant } from './mutant.ts';

const WITH_TEXTS: Partial<Settings> = { servers: 3, namedShare: 0.9, textShare: 0.6 };
const REAL = Object.getOwnPropertyDescriptors(CounterCursor.prototype);

/** Bugs in texts and databases. */
export const TEXTS: readonly Mutant[] = [
  {
    name: 'applies every write in database 0',
    bug: {
      machine: rewritingRows((row) => ({
        ...row,
        modifiers: (row.modifiers ?? 0) & ~DATABASE_FLAGS,
      })),
    },
    settings: WITH_TEXTS,
  },
  {
    name: 'needs no memory for a longer text',
    bug: withMethods(CounterCursor.prototype, {
      storeText(text, expiresAt) {
        if (this.exists)
          Object.defineProperty(this, 'freeBytes', { value: Infinity, configurable: true });
        const isStored = REAL.storeText.value?.call(this, text, expiresAt) === true;
        Reflect.deleteProperty(this, 'freeBytes');
        return isStored;
      },
    }),
    settings: { ...WITH_TEXTS, memoryBudgetBytes: 600 },
  },
  {
    name: 'ignores the zeros at the end of a text when it compares',
    bug: withMethods(CounterCursor.prototype, {
      hasText(bytes) {
        const expected = Buffer.from(bytes).toString('latin1');
        const length = Math.max(expected.length, this.kind === 'text' ? this.text.length : 0);
        return (
          this.kind === 'text' && this.text.padEnd(length, '\0') === expected.padEnd(length, '\0')
        );
      },
    }),
    settings: WITH_TEXTS,
  },
];
