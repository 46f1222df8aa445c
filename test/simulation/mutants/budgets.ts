import { INT64_MAX, type RowOperation } from '../../../common/counters/operation.ts';
import { Rate } from '../../../common/counters/rate.ts';
import { HAS_RESERVATIONS } from '../../../common/counters/results.ts';
import { decodeRows } from '../../../common/counters/row-reader.ts';
import { encodeRows } from '../../../common/counters/row-writer.ts';
import type { Proposal } from '../../../server/atomic/proposal.ts';
import type { AtomicStateMachine } from '../../../server/atomic/state-machine.ts';
import type { AtomicState } from '../../../server/atomic/state/atomic-state.ts';
import type { Keyspace } from '../../../server/atomic/state/keyspace.ts';
import { decodeCommand } from '../../../server/atomic/state/command.ts';
import { Counters } from '../../../server/atomic/state/counters.ts';
import { KeyedHashing } from '../../../server/atomic/state/table/hashing.ts';
import { NO_RECORD } from '../../../server/atomic/state/table/key-chunk.ts';
import { KeyTable } from '../../../server/atomic/state/table/key-table.ts';
import {
  INT64_WORDS,
  KEY_AT,
  setHeader,
  setInt64,
} from '../../../server/atomic/state/table/record.ts';
import {
  holdsOf,
  keepsAmounts,
  recordsUsage,
  usageAt,
} from '../../../server/atomic/state/reservations/reservation-record.ts';
import { dueReservations } from '../../../server/atomic/state/reservations/reservations.ts';
import { Settlements } from '../../../server/atomic/state/reservations/settlements.ts';
import { CounterCursor } from '../../../server/atomic/state/values/cursor.ts';
import type { StateMachine } from '../../../server/raft/node/state-machine.ts';
import { KeysModel } from '../model/keys-model.ts';
import { LONG_WINDOW_MS, type Settings } from '../settings.ts';
import { patch, replaced, withMethods } from './bug.ts';
import { rewriting } from './counters.ts';
import type { Mutant } from './mutant.ts';
import { DEFAULT_KEYSPACE } from '../../../common/model/keyspace.ts';

const SEPARATE: Partial<Settings> = { namedShare: 0.9, budgetShare: 0.6, overlapShare: 0 };
const OVERLAPPING: Partial<Settings> = { ...SEPARATE, overlapShare: 0.5 };
const CURSOR = Object.getOwnPropertyDescriptors(CounterCursor.prototype);
const MODEL = Object.getOwnPropertyDescriptors(KeysModel.prototype);

/** Bugs in reservations and rates. */
export const BUDGETS: readonly Mutant[] = [
  {
    name: 'expires a reservation a millisecond early',
    bug: {
      machine: beforeStamp(({ counters }, stampMs) => {
        counters.expireReservations(
          dueReservations(counters.reservationTable, stampMs + 1, Infinity).records,
        );
      }),
    },
    settings: SEPARATE,
  },
  {
    name: 'returns an expired reservation twice',
    bug: {
      machine: beforeStamp(({ counters }, stampMs) => {
        for (const record of dueReservations(counters.reservationTable, stampMs, Infinity)
          .records) {
          if (keepsAmounts(record)) continue;
          counters.expireReservations([record]);
          // The stamp finds the record again.
          counters.reservationTable.set(record, 0);
        }
      }),
    },
    settings: SEPARATE,
  },
  {
    name: 'lets a reservation change the successor of its counter',
    bug: {
      machine: beforeStamp(({ counters: { reservationTable: table } }) => {
        // Resets the last generation to 0, so that a successor gets the generation of older holds.
        const record = new Int32Array(KEY_AT + 1 + INT64_WORDS);
        setHeader(record, 1, INT64_WORDS);
        record[KEY_AT] = 0xff;
        if (table.find(record) !== NO_RECORD) table.put(record);
      }),
    },
    settings: OVERLAPPING,
  },
  {
    name: 'detaches the holds of a counter that is overwritten',
    bug: { install: detachingHolds },
    // Procedures overwrite the shared keys more often than other calls do.
    settings: { ...SEPARATE, servers: 3, overlapShare: 0.8, budgetShare: 0.9, procedureShare: 0.2 },
  },
  {
    name: 'checks the maximum of only the first key of a reservation',
    bug: {
      machine: rewritingRows((row, at, rows) =>
        row.type === 'hold' && rows[at - 1]?.type === 'hold' ? { ...row, max: INT64_MAX } : row,
      ),
    },
    settings: SEPARATE,
  },
  {
    name: 'omits reservations from its snapshots',
    bug: {
      machine: (machine) =>
        replaced(machine, {
          onSnapshotSave: (writer) => {
            const { state } = machine;
            const keyspace = state.keyspaces.view(DEFAULT_KEYSPACE);
            const { counters } = keyspace;
            const reservations = new KeyTable(new KeyedHashing(state.seed));
            // The state is frozen before the first await.
            const { table, settlementTable: settlements } = counters;
            keyspace.counters = new Counters(
              { counters: table, reservations, settlements },
              keyspace,
            );
            const saved = machine.onSnapshotSave(writer);
            keyspace.counters = counters;
            return saved;
          },
        }),
    },
    settings: { ...SEPARATE, snapshotLogBytes: 2_000 },
  },
  {
    name: 'rounds the interval of a rate down to whole nanoseconds',
    bug: {
      machine: rewritingRows((row) => {
        if (row.type !== 'throttle') return row;
        const periodMs = Number((BigInt(row.periodMs) * 1_000_000n) / row.count);
        // No valid row has a period of 0.
        if (periodMs === 0) return row;
        return { ...row, count: 1_000_000n, periodMs, burst: row.burst ?? row.count };
      }),
    },
    settings: SEPARATE,
  },
  {
    name: 'acknowledges a report without recording it',
    bug: {
      machine: rewritingRows((row, at, rows) => {
        const head = rows.slice(0, at).findLast(({ type }) => type !== 'settlement');
        return row.type === 'settlement' && head?.type === 'report' ? { ...row, amount: 0n } : row;
      }),
    },
    settings: OVERLAPPING,
  },
  {
    name: 'returns the recorded usage when a reservation expires',
    bug: {
      machine: beforeStamp(({ counters: { reservationTable: table } }, stampMs) => {
        for (const record of dueReservations(table, stampMs, Infinity).records) {
          if (!recordsUsage(record)) continue;
          for (const hold of holdsOf(record)) setInt64(record, usageAt(record, hold), 0n);
          table.set(record, 0);
        }
      }),
    },
    settings: OVERLAPPING,
  },
  {
    name: 'does not remember settlements',
    bug: withMethods(Settlements.prototype, { add: () => undefined }),
    settings: SEPARATE,
  },
  {
    name: 'reports success for any settlement of an ended reservation',
    bug: withMethods(Settlements.prototype, { has: () => true }),
    settings: SEPARATE,
  },
  {
    name: 'remembers a settlement after its ID is reserved again',
    bug: withMethods(Settlements.prototype, { remove: () => undefined }),
    settings: { ...OVERLAPPING, requestWindowMs: LONG_WINDOW_MS },
  },
  {
    name: 'ignores refunds',
    bug: {
      machine: rewritingRows((row) =>
        row.type === 'throttle' && row.cost < 0n ? { ...row, cost: 0n } : row,
      ),
    },
    settings: OVERLAPPING,
  },
  {
    name: 'rejects a cost that it should charge as debt',
    bug: {
      machine: rewritingRows((row) =>
        row.type === 'throttle' ? { ...row, allowDebt: false } : row,
      ),
    },
    settings: OVERLAPPING,
  },
  {
    name: 'keeps the time of a bucket, not its used tokens, when the rate changes',
    bug: withMethods(Rate.prototype, { converted: (debtNs) => debtNs }),
    settings: OVERLAPPING,
  },
  {
    name: 'lets a write turn a rate into a counter',
    bug: {
      install: () =>
        patch(CounterCursor.prototype, {
          find(row) {
            CURSOR.find.value?.call(this, row);
            const { type } = row.layout;
            if (this.kind === 'bucket' && (type === 'add' || type === 'exchange'))
              this.kind = 'counter';
          },
        }),
    },
    settings: OVERLAPPING,
  },
];

/** The behaviour of format 7. The reference model gets it too, so only a lost settlement can reveal it. */
function detachingHolds(): () => void {
  const restoreCursor = patch(CounterCursor.prototype, {
    find(row) {
      CURSOR.find.value?.call(this, row);
      const overwrites = ['exchange', 'compareExchange', 'delete'].includes(row.layout.type);
      if (this.kind !== 'held' || !overwrites) return;
      this.kind = 'counter';
      this.holds = 0;
    },
  });
  const restoreModel = patch(KeysModel.prototype, {
    rejectionOf(key, row) {
      const status = MODEL.rejectionOf.value?.call(this, key, row);
      return status === HAS_RESERVATIONS ? undefined : status;
    },
  });
  return () => {
    restoreCursor();
    restoreModel();
  };
}

export function rewritingRows(
  change: (row: RowOperation, at: number, rows: readonly RowOperation[]) => RowOperation,
) {
  return rewriting((batch) => ({ ...batch, rows: encodeRows(decodeRows(batch.rows).map(change)) }));
}

/** Changes each keyspace before each stamp is applied. All members still agree. */
export function beforeStamp(
  change: (keyspace: Keyspace, stampMs: number, state: AtomicState) => void,
) {
  return (machine: AtomicStateMachine): StateMachine<Proposal> =>
    replaced(machine, {
      onApply: (iterator) => {
        let changedAt = 0;
        const data = (): Uint8Array => {
          const command = decodeCommand(iterator.data());
          if ('stampMs' in command && changedAt !== iterator.index()) {
            for (const keyspace of machine.state.keyspaces.all)
              change(keyspace, command.stampMs, machine.state);
          }
          changedAt = iterator.index();
          return iterator.data();
        };
        return machine.onApply(replaced(iterator, { data }));
      },
    });
}
