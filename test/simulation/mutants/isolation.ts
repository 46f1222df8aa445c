import { DEFAULT_KEYSPACE } from '../../../common/model/keyspace.ts';
import type { Keyspace } from '../../../server/atomic/state/keyspace.ts';
import { POSITIONS } from '../../../server/atomic/state/table/key-table.ts';
import { KEYSPACES, LONG_WINDOW_MS, type Settings } from '../settings.ts';
import { beforeStamp } from './budgets.ts';
import { replaced } from './bug.ts';
import { rewriting } from './counters.ts';
import type { Mutant } from './mutant.ts';

const SEVERAL: Partial<Settings> = {
  servers: 3,
  keyspaces: KEYSPACES,
  namedShare: 0.5,
  memoryBudgetBytes: 1 << 24,
  requestBytesMax: 1 << 24,
  requestWindowMs: LONG_WINDOW_MS,
};
const DELETING: Partial<Settings> = { ...SEVERAL, deleteChance: 0.1 };

/** Bugs in the separation of keyspaces, in their limits and in their deletion. */
export const ISOLATION: readonly Mutant[] = [
  {
    name: 'applies every write in the default keyspace',
    bug: { machine: rewriting((batch) => ({ ...batch, keyspace: DEFAULT_KEYSPACE })) },
    settings: SEVERAL,
  },
  {
    name: 'serves every read from the default keyspace',
    bug: {
      local: (local, { inDefault }) => replaced(local, { read: (call) => inDefault.read(call) }),
    },
    settings: SEVERAL,
  },
  {
    name: 'shares request IDs between keyspaces',
    bug: {
      machine: beforeStamp((keyspace, _stampMs, { keyspaces }) => {
        keyspace.requests = (keyspaces.get(DEFAULT_KEYSPACE) ?? keyspace).requests;
      }),
    },
    settings: SEVERAL,
  },
  {
    name: 'ignores the limits of keyspaces',
    bug: {
      machine: beforeStamp(({ allotment }) => {
        allotment.limitBytes = undefined;
      }),
    },
    settings: { ...SEVERAL, keyspaceLimits: new Map([['shop', 3_000]]) },
  },
  {
    name: 'forgets request IDs when it deletes a keyspace',
    bug: {
      machine: changingDeletion((keyspace, clear) => {
        clear();
        keyspace.requests.table.sweep({ from: 0, to: POSITIONS }, Infinity);
      }),
    },
    settings: DELETING,
  },
  {
    name: 'keeps sessions when it deletes a keyspace',
    bug: {
      machine: changingDeletion((keyspace, clear) => {
        const { sessions } = keyspace;
        clear();
        keyspace.sessions = sessions;
      }),
    },
    settings: DELETING,
  },
  {
    name: 'omits a keyspace from its snapshots',
    bug: {
      machine: (machine) =>
        replaced(machine, {
          onSnapshotSave: (writer) => {
            const { keyspaces } = machine.state;
            const value = keyspaces.all.filter(({ name }) => name !== 'shop');
            // The state is frozen before the first await.
            Object.defineProperty(keyspaces, 'all', { value, configurable: true });
            const saved = machine.onSnapshotSave(writer);
            Reflect.deleteProperty(keyspaces, 'all');
            return saved;
          },
        }),
    },
    settings: { ...SEVERAL, snapshotLogBytes: 2_000 },
  },
];

/** Replaces `Keyspace.clear` with `change`, which gets the original. */
function changingDeletion(change: (keyspace: Keyspace, clear: () => void) => void) {
  return beforeStamp((keyspace) => {
    if (Object.hasOwn(keyspace, 'clear')) return;
    const clear = keyspace.clear.bind(keyspace);
    keyspace.clear = () => change(keyspace, clear);
  });
}
