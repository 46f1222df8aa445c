import type { NodeStorage } from '../../server/raft/node/node-options.ts';
import type { LogStorage } from '../../server/raft/storage/log/log-storage.ts';
import type { MetaStorage } from '../../server/raft/storage/meta/meta-storage.ts';
import type { SnapshotStorage } from '../../server/raft/storage/snapshot/snapshot-storage.ts';
import type { IdentityStorage } from '../../server/raft/storage/meta/identity-storage.ts';
import type { PeerId } from '../../proto/model/ids.ts';
import type { Jury } from './jury.ts';
import type { Standing } from './standing.ts';

/** The server that owns the audited storage. */
type Owner = {
  readonly peer: PeerId;
  readonly standing: Standing;
  readonly jury: Jury;
};

/** Wraps a node's storage and records everything that it reports as durable. */
export function auditedStorage(storage: NodeStorage, owner: Owner): NodeStorage {
  const { snapshots, safetyCopy, dropSafetyCopy } = storage;
  const { standing, jury } = owner;
  jury.judge(() => {
    standing.identified(storage.identity.current());
    standing.promises.recovered({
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
    ...(safetyCopy === undefined ? {} : { safetyCopy }),
    ...(dropSafetyCopy === undefined ? {} : { dropSafetyCopy }),
    close: () => storage.close(),
  };
}

function auditedIdentity(identity: IdentityStorage, { standing, jury }: Owner): IdentityStorage {
  return {
    current: () => identity.current(),
    update: async (changes) => {
      await identity.update(changes);
      jury.judge(() => {
        standing.identified(identity.current());
      });
    },
  };
}

function auditedLog(log: LogStorage, { peer, standing, jury }: Owner): LogStorage {
  return {
    recovered: log.recovered,
    write: async (write) => {
      standing.promises.writeStarted(write);
      await log.write(write);
      standing.promises.writeDurable(write);
    },
    read: async (range) => {
      const entries = await log.read(range);
      jury.judge(() => {
        for (const entry of entries ?? []) standing.watch.logs.entryRead(peer, entry);
      });
      return entries;
    },
    truncatePrefix: (firstKept) => log.truncatePrefix(firstKept),
    reset: (next) => {
      standing.promises.logReset(next);
      return log.reset(next);
    },
    hasSpace: () => log.hasSpace(),
    checkSpace: () => {
      log.checkSpace();
    },
    updateDurableMark: () => {
      log.updateDurableMark();
    },
    durableIndex: () => log.durableIndex(),
    close: () => log.close(),
    [Symbol.asyncDispose]: () => log[Symbol.asyncDispose](),
  };
}

function auditedMeta(meta: MetaStorage, { standing, jury }: Owner): MetaStorage {
  return {
    recovered: meta.recovered,
    save: async (hardState) => {
      await meta.save(hardState);
      jury.judge(() => {
        standing.promises.hardStateDurable(hardState);
      });
    },
  };
}

function auditedSnapshots(snapshots: SnapshotStorage, { standing }: Owner): SnapshotStorage {
  return {
    recovered: snapshots.recovered,
    open: () => snapshots.open(),
    save: async (meta, fill) => {
      await snapshots.save(meta, fill);
      standing.promises.snapshotDurable(meta.lastIncluded);
    },
    receive: (meta, files) => snapshots.receive(meta, files),
    receivingFailure: () => snapshots.receivingFailure(),
    commitReceived: async (meta) => {
      await snapshots.commitReceived(meta);
      standing.promises.snapshotDurable(meta.lastIncluded);
    },
    lastIndex: () => snapshots.lastIndex(),
  };
}
