import type { LogStorage } from '../../../server/raft/storage/log/log-storage.ts';
import type { MetaStorage } from '../../../server/raft/storage/meta/meta-storage.ts';
import type { NodeStorage } from '../../../server/raft/storage/node-storage.ts';
import type { SnapshotStorage } from '../../../server/raft/storage/snapshot/snapshot-storage.ts';
import type { IdentityStorage } from '../../../server/raft/storage/meta/identity-storage.ts';
import type { PeerId } from '../../../common/model/ids.ts';
import type { Verifier } from '../checkers/verifier.ts';
import type { DiskTracker } from './disk-tracker.ts';

/** The server that owns the audited storage. */
type Owner = {
  readonly peer: PeerId;
  readonly tracker: DiskTracker;
  readonly verifier: Verifier;
  /** Checks the disk after a log truncation has become durable. */
  readonly checkTruncation: () => void;
};

/** Wraps a node's storage and records everything that it reports as durable. */
export function auditedStorage(storage: NodeStorage, owner: Owner): NodeStorage {
  const { snapshots, scrub, safetyCopy, dropSafetyCopy } = storage;
  const { tracker, verifier } = owner;
  verifier.verify(() => {
    tracker.identified(storage.identity.current());
    tracker.durable.recovered({
      log: storage.log.recovered,
      snapshot: snapshots?.recovered?.lastIncluded,
      hardState: storage.meta.recovered,
    });
  });
  return {
    log: auditedLog(storage.log, owner),
    meta: auditedMeta(storage.meta, owner),
    ...(snapshots === undefined ? {} : { snapshots: auditedSnapshots(snapshots, owner) }),
    identity: auditedIdentity(storage.identity, owner),
    ...(scrub === undefined ? {} : { scrub }),
    ...(safetyCopy === undefined ? {} : { safetyCopy }),
    ...(dropSafetyCopy === undefined ? {} : { dropSafetyCopy }),
    close: () => storage.close(),
  };
}

function auditedIdentity(identity: IdentityStorage, { tracker, verifier }: Owner): IdentityStorage {
  return {
    current: () => identity.current(),
    update: async (changes) => {
      await identity.update(changes);
      verifier.verify(() => {
        tracker.identified(identity.current());
      });
    },
  };
}

function auditedLog(log: LogStorage, owner: Owner): LogStorage {
  const { peer, tracker, verifier, checkTruncation } = owner;
  return {
    recovered: log.recovered,
    write: async (write) => {
      tracker.durable.writeStarted(write);
      await log.write(write);
      tracker.durable.writeDurable(write);
      if (write.truncateFrom !== undefined) verifier.verify(checkTruncation);
    },
    read: async (range) => {
      const entries = await log.read(range);
      verifier.verify(() => {
        for (const entry of entries ?? []) tracker.observer.logs.entryRead(peer, entry);
      });
      return entries;
    },
    truncatePrefix: (firstKept) => log.truncatePrefix(firstKept),
    reset: (next) => {
      tracker.durable.logReset(next);
      return log.reset(next);
    },
    space: log.space,
    hasSpace: () => log.hasSpace(),
    checkSpace: () => {
      log.checkSpace();
    },
    updateDurableMark: () => {
      log.updateDurableMark();
    },
    recordCommitted: (committed) => log.recordCommitted?.(committed),
    durableIndex: () => log.durableIndex(),
    close: () => log.close(),
    [Symbol.asyncDispose]: () => log[Symbol.asyncDispose](),
  };
}

function auditedMeta(meta: MetaStorage, { tracker, verifier }: Owner): MetaStorage {
  return {
    recovered: meta.recovered,
    save: async (hardState) => {
      await meta.save(hardState);
      verifier.verify(() => {
        tracker.durable.hardStateDurable(hardState);
      });
    },
  };
}

function auditedSnapshots(snapshots: SnapshotStorage, { tracker }: Owner): SnapshotStorage {
  return {
    recovered: snapshots.recovered,
    open: () => snapshots.open(),
    save: async (meta, fill) => {
      await snapshots.save(meta, fill);
      tracker.durable.snapshotDurable(meta.lastIncluded);
    },
    receive: (meta, files) => snapshots.receive(meta, files),
    received: (meta) => snapshots.received(meta),
    receivingFailure: () => snapshots.receivingFailure(),
    commitReceived: async (meta) => {
      await snapshots.commitReceived(meta);
      tracker.durable.snapshotDurable(meta.lastIncluded);
    },
    lastIndex: () => snapshots.lastIndex(),
  };
}
