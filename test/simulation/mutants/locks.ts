import { DONE } from '../../../common/counters/results.ts';
import { decodeRows } from '../../../common/counters/row-reader.ts';
import { encodeRows } from '../../../common/counters/row-writer.ts';
import type { LinkService, LockCall, WriteCall } from '../../../common/counters/service.ts';
import { FenceFloor } from '../../../server/atomic/service/locks/fence-floor.ts';
import { LockQueue, type Waiter } from '../../../server/atomic/service/locks/waiters.ts';
import { WriteReview } from '../../../server/atomic/service/locks/write-review.ts';
import type { AtomicStateMachine } from '../../../server/atomic/state-machine.ts';
import { CounterCursor } from '../../../server/atomic/state/values/cursor.ts';
import { unlockRows } from '../locks/workload.ts';
import type { Settings } from '../settings.ts';
import { patch, replaced, withMethods, type Bug } from './bug.ts';
import type { Mutant } from './mutant.ts';
import { duringRounds } from './procedures.ts';

const WITH_LOCKS: Partial<Settings> = {
  servers: 3,
  clients: 3,
  lockCallers: 10,
  lockShare: 0.5,
  procedureShare: 0.3,
  memoryBudgetBytes: 1 << 24,
  faultIntervalMs: 3_000,
};
const CURSOR = Object.getOwnPropertyDescriptors(CounterCursor.prototype);

const BUGS: Readonly<Record<string, Bug>> = {
  'grants a lock to its newest waiter': serving((present) => present.at(-1)),
  'lets a waiter for a lock lose its turn between two calls': serving((present) =>
    present.find(({ calls }) => calls.size > 0),
  ),
  'lets later waiters pass one that repeats a short wait': changingCalls((call) => ({
    ...call,
    request: { ...call.request, keepsPlace: false },
  })),
  'keeps no place for a wait that is sent as a write': {
    local: (local) => replaced(local, { write: (call) => local.write(withoutPlaces(call)) }),
  },
  'grants a lock only at the end of a wait': serving(() => undefined),
  'lets a write take a lock before its waiters': {
    install: () => patch(WriteReview.prototype, { adjustCall: (call) => call }),
  },
  'lets a procedure take a lock before its waiters': duringRounds(() =>
    patch(WriteReview.prototype, { adjust: (rows) => rows }),
  ),
  'grants a lock to a waiter that has cancelled': changingCalls((call) => ({
    ...call,
    signal: new AbortController().signal,
  })),
  'shares a lock that should be exclusive': {
    service: (service) =>
      replaced(service, {
        lock: (call) => {
          const permits = Math.max(2, call.request.permits);
          service.lock({ ...call, request: { ...call.request, permits } });
        },
      }),
  },
  'numbers the grants of a lock in its own memory': numberingLocally(),
  'grants a lock again when its holder repeats the token': forHolders((call, local) => {
    const batch = { rows: encodeRows(unlockRows(call.request.token)) };
    local.write({ ...call, batch, succeeded: () => local.lock(call) });
  }),
  'keeps the TTL of a lock when its holder repeats the token': forHolders((call, _local, fence) => {
    call.succeeded({ status: DONE, value: fence });
  }),
  'lets a delete free a lock': withMethods(CounterCursor.prototype, {
    find(row) {
      CURSOR.find.value?.call(this, row);
      if (row.layout.type === 'delete') this.isLock = false;
    },
  }),
};

/** Bugs in waiting, cancellation and fencing. */
export const LOCKS: readonly Mutant[] = [
  ...Object.entries(BUGS).map(([name, bug]) => ({ name, bug, settings: WITH_LOCKS })),
  {
    name: 'does not raise the fencing numbers in a new term',
    bug: { install: () => patch(FenceFloor.prototype, { holdsBack: () => false }) },
    settings: { ...WITH_LOCKS, lockShare: 0, recovery: true },
  },
];

/** Replaces the choice of the next waiter. */
function serving(choose: (present: readonly Waiter[]) => Waiter | undefined): Bug {
  return {
    install: () =>
      patch(LockQueue.prototype, {
        *nextCalls() {
          yield* choose([...this.waiters].filter(({ isPresent }) => isPresent))?.calls ?? [];
        },
      }),
  };
}

function changingCalls(change: (call: LockCall, machine: AtomicStateMachine) => LockCall): Bug {
  return {
    local: (local, { machine }) =>
      replaced(local, { lock: (call) => local.lock(change(call, machine)) }),
  };
}

function withoutPlaces(call: WriteCall): WriteCall {
  const operations = decodeRows(call.batch.rows).map((row, at, all) =>
    row.type === 'hold' && all[at - 1]?.type === 'lock' ? { ...row, ttlMs: undefined } : row,
  );
  return { ...call, batch: { ...call.batch, rows: encodeRows(operations) } };
}

/** Replaces what the leader does if a token already holds its lock. */
function forHolders(serve: (call: LockCall, local: LinkService, fence: bigint) => void): Bug {
  return {
    local: (local, { keyspace, machine }) =>
      replaced(local, {
        lock: (call) => {
          const { counters } = machine.state.keyspaces.view(keyspace);
          const { fence } = counters.describeReservation(call.request.token, 0) ?? {};
          if (fence === undefined || machine.leaderTerm === undefined) local.lock(call);
          else serve(call, local, fence);
        },
      }),
  };
}

/** The numbers rise as long as the leader stays the same. */
function numberingLocally(): Bug {
  const firsts = new WeakMap<AtomicStateMachine, bigint>();
  return changingCalls((call, machine) => ({
    ...call,
    succeeded: ({ status, value }, position) => {
      if (status === DONE && !firsts.has(machine)) firsts.set(machine, value);
      call.succeeded({ status, value: value - (firsts.get(machine) ?? 1n) + 1n }, position);
    },
  }));
}
