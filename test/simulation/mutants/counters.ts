import type { Proposal } from '../../../server/atomic/proposal.ts';
import type { AtomicStateMachine } from '../../../server/atomic/state-machine.ts';
import { decodeCommand, encodeWrites } from '../../../server/atomic/state/command.ts';
import { Requests } from '../../../server/atomic/state/requests.ts';
import type { StateMachine } from '../../../server/raft/node/state-machine.ts';
import { LONG_WINDOW_MS, type Settings } from '../settings.ts';
import { replaced } from './bug.ts';
import type { Mutant } from './mutant.ts';

const NAMED: Partial<Settings> = { namedShare: 0.9 };

/** Bugs in forwarding, expiry, transactions and request IDs. */
export const COUNTERS: readonly Mutant[] = [
  {
    name: 'applies a forwarded write twice',
    bug: {
      local: (local) =>
        replaced(local, {
          write: (call) => {
            local.write({ ...call, batch: { ...call.batch, forwarderId: undefined } });
          },
        }),
    },
  },
  {
    name: 'expires keys by its local clock',
    bug: {
      machine: (machine, clock) => {
        let last = { localMs: clock.now(), groupMs: 0 };
        return replaced(machine, {
          onApply: (iterator) => {
            const { state } = machine;
            const isTimed = state.usage().expiringKeys > 0;
            if (isTimed) state.advanceTime(Math.floor(last.groupMs + clock.now() - last.localMs));
            const applied = machine.onApply(iterator);
            last = { localMs: clock.now(), groupMs: state.timeMs };
            return applied;
          },
        });
      },
    },
    settings: NAMED,
  },
  {
    name: 'stamps entries with its local clock',
    bug: {
      machine: (machine, clock) =>
        replaced(machine, {
          onLeaderStart: (term) => {
            if (machine.state.formatVersion > 1) machine.state.advanceTime(Math.floor(clock.now()));
            machine.onLeaderStart(term);
          },
        }),
    },
    settings: { ...NAMED, servers: 1 },
  },
  {
    name: 'applies half of a transaction',
    bug: { machine: withoutRollback },
    settings: NAMED,
  },
  {
    name: 'omits request IDs from its snapshots',
    bug: {
      machine: (machine) =>
        replaced(machine, {
          onSnapshotSave: (writer) => {
            const { state } = machine;
            const { requests } = state;
            // The state is frozen before the first await.
            state.requests = new Requests(state.seed, state);
            const saved = machine.onSnapshotSave(writer);
            state.requests = requests;
            return saved;
          },
        }),
    },
    settings: { ...NAMED, snapshotLogBytes: 2_000, requestWindowMs: LONG_WINDOW_MS },
  },
];

/** Executes the operations of a transaction independently. All members still agree. */
function withoutRollback(machine: AtomicStateMachine): StateMachine<Proposal> {
  const rewritten = (data: Uint8Array): Uint8Array => {
    const command = decodeCommand(data);
    if (command.type !== 'writes' || command.stampMs === undefined) return data;
    const batches = command.batches.map((batch) => ({ ...batch, transaction: false }));
    return encodeWrites(command.stampMs, batches);
  };
  return replaced(machine, {
    onApply: (iterator) =>
      machine.onApply(replaced(iterator, { data: () => rewritten(iterator.data()) })),
  });
}
