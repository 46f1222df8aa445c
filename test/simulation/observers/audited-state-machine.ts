import type { PeerId } from '../../../common/model/ids.ts';
import type {
  ApplyIterator,
  NodeError,
  StateMachine,
} from '../../../server/raft/node/state-machine.ts';
import { CallbackOrder } from '../checkers/callback-order.ts';
import type { GroupObserver } from './group-observer.ts';
import type { Verifier } from '../checkers/verifier.ts';
import type { DiskTracker } from './disk-tracker.ts';
import type { LockOrder } from '../locks/lock-order.ts';

type Audit = {
  readonly peer: PeerId;
  readonly tracker: DiskTracker;
  readonly verifier: Verifier;
  readonly lockOrder: LockOrder;
  /** Checks the state after the data entry at `index`. */
  readonly checkState: (index: number) => void;
  readonly onError: (error: NodeError) => void;
};

/** Wraps a state machine and checks the order of its callbacks and the entries that it applies. */
export function auditedStateMachine<Context>(
  inner: StateMachine<Context>,
  audit: Audit,
): StateMachine<Context> & { readonly order: CallbackOrder } {
  const { peer, tracker } = audit;
  const order = new CallbackOrder(peer);
  const verify = (body: () => void): void => {
    audit.verifier.verify(body);
  };
  return {
    order,
    onApply: (iterator) => {
      // Applying is asynchronous only for tables that are much larger than those simulated.
      void inner.onApply(auditedIterator(iterator, { ...audit, order }));
      verify(() => {
        audit.checkState(order.appliedIndex());
      });
    },
    onSnapshotSave: async (writer) => {
      await inner.onSnapshotSave?.(writer);
    },
    validateSnapshot: async (snapshot) => {
      await inner.validateSnapshot?.(snapshot);
    },
    onSnapshotLoad: async (reader) => {
      verify(() => {
        order.snapshotLoaded(reader.meta.lastIncluded.index);
      });
      await inner.onSnapshotLoad?.(reader);
      verify(() => {
        const { committed } = tracker.observer;
        audit.checkState(committed.lastDataIndexUpTo(reader.meta.lastIncluded.index));
      });
    },
    onLeaderStart: (term) => {
      verify(() => {
        order.leaderStarted(term, firstUnapplied(tracker.observer, order.appliedIndex(), term));
      });
      inner.onLeaderStart?.(term);
    },
    onLeaderStop: (reason) => {
      verify(() => {
        order.leaderStopped();
      });
      audit.lockOrder.leaderStopped();
      inner.onLeaderStop?.(reason);
    },
    onConfigurationCommitted: (configuration, index) => {
      inner.onConfigurationCommitted?.(configuration, index);
    },
    onStartFollowing: (context) => inner.onStartFollowing?.(context),
    onStopFollowing: (context) => inner.onStopFollowing?.(context),
    onError: (error) => {
      verify(() => {
        order.failed();
      });
      inner.onError?.(error);
      audit.onError(error);
    },
    onShutdown: () => {
      verify(() => {
        order.shutDown();
      });
      inner.onShutdown?.();
    },
  };
}

/** Returns the index of the first committed, unapplied data entry of an older term. */
function firstUnapplied(
  observer: GroupObserver,
  appliedIndex: number,
  term: number,
): number | undefined {
  for (let index = appliedIndex + 1; index <= observer.committed.lastIndex(); index++) {
    const entry = observer.committed.at(index)?.entry;
    if (entry === undefined || entry.id.term >= term) return undefined;
    if (entry.kind === 'data') return index;
  }
  return undefined;
}

function auditedIterator<Context>(
  inner: ApplyIterator<Context>,
  audit: Audit & { readonly order: CallbackOrder },
): ApplyIterator<Context> {
  const { peer, tracker, order } = audit;
  return {
    valid: () => inner.valid(),
    next: () => {
      if (inner.valid()) {
        audit.verifier.verify(() => {
          const index = inner.index();
          const previousIndex = order.appliedIndex();
          tracker.observer.machines.applied(peer, { index, previousIndex, data: inner.data() });
          order.applied(index);
        });
      }
      inner.next();
    },
    index: () => inner.index(),
    term: () => inner.term(),
    data: () => inner.data(),
    context: () => inner.context(),
    setErrorAndRollback: (entries, reason) => {
      inner.setErrorAndRollback(entries, reason);
    },
  };
}
