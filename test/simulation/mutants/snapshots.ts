import { next } from '../../../common/model/ids.ts';
import type { SnapshotMeta } from '../../../server/raft/core/message.ts';
import { step } from '../../../server/raft/core/step.ts';
import { replaced } from './bug.ts';
import { unsynced } from './disks.ts';
import { MEMBERS_CHANGE, POWER_CUTS, type Mutant } from './mutant.ts';

/** Takes a snapshot every few entries and retains little of the log. */
const MANY_SNAPSHOTS = { snapshotLogBytes: 100, segmentBytesMax: 1_024 };

/** Bugs in snapshots and log compaction (§7). */
export const SNAPSHOTS: readonly Mutant[] = [
  {
    name: 'drops its log before the snapshot is durable',
    bug: { disk: unsynced(/\/snapshot$/) },
    settings: { ...POWER_CUTS, ...MANY_SNAPSHOTS },
  },
  {
    name: 'keeps a log that conflicts with the snapshot it installs',
    bug: {
      step: (state, event) => {
        if (event.type !== 'snapshotDownloaded') return step(state, event);
        const { index } = event.meta.lastIncluded;
        const suffix = state.log.slice(next(index), state.log.lastIndex()) ?? [];
        const effects = step(state, event);
        const isReset = effects.some((effect) => effect.type === 'install' && effect.resetLog);
        if (!isReset || suffix.length === 0) return effects;
        state.log.append(suffix);
        return [...effects, { type: 'persist', write: { entries: suffix }, thenSend: [] }];
      },
    },
    // A partitioned leader appends many entries before it notices the partition.
    settings: {
      ...MANY_SNAPSHOTS,
      servers: 3,
      clients: 60,
      thinkMs: 600,
      faultKinds: new Set(['partition', 'oneWayCut']),
      faultIntervalMs: 1_500,
    },
  },
  {
    name: 'saves its first configuration with every snapshot',
    bug: {
      storage: async (open) => {
        const storage = await open();
        const { snapshots } = storage;
        let first: SnapshotMeta | undefined;
        const save: typeof snapshots.save = (meta, fill) => {
          first ??= meta;
          const { configuration, configurationIndex } = first;
          return snapshots.save({ ...meta, configuration, configurationIndex }, fill);
        };
        return { ...storage, snapshots: replaced(snapshots, { save }) };
      },
    },
    settings: { ...MEMBERS_CHANGE, ...MANY_SNAPSHOTS },
  },
  {
    name: 'applies entries while a snapshot is still loading',
    bug: {
      machine: (machine) =>
        replaced(machine, {
          onSnapshotLoad: (reader) => {
            // The mutant ignores the result of the load.
            machine.onSnapshotLoad(reader).catch(() => undefined);
            return Promise.resolve();
          },
        }),
    },
    settings: MANY_SNAPSHOTS,
  },
];
