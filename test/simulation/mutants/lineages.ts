import type { Lineage } from '../../../common/model/ids.ts';
import type { Message } from '../../../server/raft/core/message.ts';
import type { IdentityStorage } from '../../../server/raft/storage/meta/identity-storage.ts';
import type { AddressedMessage } from '../../../server/raft/transport/transport.ts';
import { replaced } from './bug.ts';
import type { Settings } from '../settings.ts';
import type { Mutant } from './mutant.ts';

/** A majority is cut off and holds its own elections in the meantime. */
const RECOVERY: Partial<Settings> = {
  recovery: true,
  clients: 4,
  thinkMs: 400,
  faultKinds: new Set(['transfer', 'pause']),
  faultIntervalMs: 400,
};

/** Bugs related to a peer reset, which starts a new lineage. */
export const LINEAGES: readonly Mutant[] = [
  {
    name: 'accepts entries from a leader of another lineage',
    bug: { receive: unchecked('appendRequest') },
    settings: RECOVERY,
  },
  {
    name: 'votes for a candidate of another lineage',
    bug: { receive: unchecked('voteRequest') },
    settings: RECOVERY,
  },
  {
    name: 'uses the voters of a reset before its lineage is durable',
    bug: {
      storage: async (open) => {
        const storage = await open();
        return { ...storage, identity: lineageLast(storage.identity) };
      },
    },
    settings: RECOVERY,
  },
];

/** Treats messages of one type as if they came from the receiver's own lineage. */
function unchecked(type: Message['type']) {
  return (addressed: AddressedMessage, own: Lineage | undefined): AddressedMessage =>
    addressed.message.type === type && own !== undefined
      ? { ...addressed, lineage: own }
      : addressed;
}

/** Persists a reset in two steps, with the lineage last. */
function lineageLast(storage: IdentityStorage): IdentityStorage {
  return replaced(storage, {
    update: async ({ lineage, ...changes }) => {
      if (changes.reset === undefined || lineage === undefined) {
        await storage.update({ ...changes, ...(lineage === undefined ? {} : { lineage }) });
        return;
      }
      await storage.update(changes);
      void storage.update({ lineage });
    },
  });
}
