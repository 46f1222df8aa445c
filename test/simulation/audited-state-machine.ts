import type { PeerId } from '../../proto/model/ids.ts';
import type {
  ApplyIterator,
  NodeError,
  StateMachine,
} from '../../server/raft/node/state-machine.ts';
import { CallbackOrder } from './checkers/callback-order.ts';
import type { GroupObserver } from './group-observer.ts';
import type { Jury } from './jury.ts';
import type { Standing } from './standing.ts';

type Watch = {
  readonly peer: PeerId;
  readonly standing: Standing;
  readonly jury: Jury;
  /** Returns a hash of the state machine's entire state. */
  readonly stateHash: () => string;
  readonly onError: (error: NodeError) => void;
};

/** Wraps a state machine and checks the order of its callbacks and the entries that it applies. */
export function auditedStateMachine<Context>(
  inner: StateMachine<Context>,
  watch: Watch,
): StateMachine<Context> & { readonly order: CallbackOrder } {
  const { peer, standing } = watch;
  const order = new CallbackOrder(peer);
  const judge = (body: () => void): void => {
    watch.jury.judge(body);
  };
  return {
    order,
    onApply: (iterator) => {
      inner.onApply(auditedIterator(iterator, { ...watch, order }));
      judge(() => {
        standing.watch.machines.stateReached(peer, order.appliedIndex(), watch.stateHash());
      });
    },
    onSnapshotSave: async (writer) => {
      await inner.onSnapshotSave?.(writer);
    },
    onSnapshotLoad: async (reader) => {
      judge(() => {
        order.snapshotLoaded(reader.meta.lastIncluded.index);
      });
      await inner.onSnapshotLoad?.(reader);
      judge(() => {
        const { committed, machines } = standing.watch;
        const index = committed.lastDataIndexUpTo(reader.meta.lastIncluded.index);
        machines.stateReached(peer, index, watch.stateHash());
      });
    },
    onLeaderStart: (term) => {
      judge(() => {
        order.leaderStarted(term, firstUnapplied(standing.watch, order.appliedIndex(), term));
      });
      inner.onLeaderStart?.(term);
    },
    onLeaderStop: (reason) => {
      judge(() => {
        order.leaderStopped();
      });
      inner.onLeaderStop?.(reason);
    },
    onConfigurationCommitted: (configuration, index) => {
      inner.onConfigurationCommitted?.(configuration, index);
    },
    onStartFollowing: (context) => inner.onStartFollowing?.(context),
    onStopFollowing: (context) => inner.onStopFollowing?.(context),
    onError: (error) => {
      judge(() => {
        order.failed();
      });
      inner.onError?.(error);
      watch.onError(error);
    },
    onShutdown: () => {
      judge(() => {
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
  watch: Watch & { readonly order: CallbackOrder },
): ApplyIterator<Context> {
  const { peer, standing, order } = watch;
  return {
    valid: () => inner.valid(),
    next: () => {
      if (inner.valid()) {
        watch.jury.judge(() => {
          const index = inner.index();
          const previousIndex = order.appliedIndex();
          standing.watch.machines.applied(peer, { index, previousIndex, data: inner.data() });
          order.applied(index);
        });
      }
      inner.next();
    },
    index: () => inner.index(),
    term: () => inner.term(),
    data: () => inner.data(),
    peek: (ahead) => inner.peek(ahead),
    context: () => inner.context(),
    setErrorAndRollback: (entries, reason) => {
      inner.setErrorAndRollback(entries, reason);
    },
  };
}
