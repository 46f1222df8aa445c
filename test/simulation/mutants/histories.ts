import type { Lineage } from '../../../proto/model/ids.ts';
import type { Message } from '../../../server/raft/core/message.ts';
import type { IdentityStorage } from '../../../server/raft/storage/meta/identity-storage.ts';
import type { AddressedMessage } from '../../../server/raft/transport/transport.ts';
import { replaced } from '../bug.ts';
import type { Settings } from '../settings.ts';
import type { Mutant } from './mutant.ts';

/** A majority is lost, and has elections of its own while it is away. */
const RECOVERY: Partial<Settings> = {
  recovery: true,
  clients: 4,
  thinkMs: 400,
  faultKinds: new Set(['transfer', 'pause']),
  faultIntervalMs: 400,
};

/** Bugs around a reset of the peers, which begins another history of the group. */
export const HISTORIES: readonly Mutant[] = [
  {
    name: 'takes entries from a leader of another history',
    bug: { receive: unchecked('appendRequest') },
    settings: RECOVERY,
  },
  {
    name: 'votes for a candidate of another history',
    bug: { receive: unchecked('voteRequest') },
    settings: RECOVERY,
  },
  {
    name: 'obeys the voters of a reset before its history is durable',
    bug: {
      storage: async (open) => {
        const storage = await open();
        return { ...storage, identity: lineageLast(storage.identity) };
      },
    },
    settings: RECOVERY,
  },
];

/** Messages of one type are taken for those of the own history. */
function unchecked(type: Message['type']) {
  return (addressed: AddressedMessage, own: Lineage | undefined): AddressedMessage =>
    addressed.message.type === type && own !== undefined
      ? { ...addressed, lineage: own }
      : addressed;
}

/** What a reset changes is durable in two steps, the history last. */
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
