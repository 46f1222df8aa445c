import {
  Metadata,
  status,
  type ServerUnaryCall,
  type ServerWritableStream,
  type StatusObject,
  type sendUnaryData,
} from '@grpc/grpc-js';
import { setTimeout } from 'node:timers/promises';
import type {
  BackupRequest,
  BackupResponse,
  GetStateHashRequest,
  GetStateHashResponse,
  MaintenanceServiceServer,
  PrepareReopeningRequest,
  StageBackupRequest,
} from '../../../../proto/gen/atomic/v1/atomic.ts';
import {
  RaftError,
  type LogIndex,
  type NodeApi,
  type SnapshotReader,
} from '../../../raft/index.ts';
import type { Proposal } from '../../../atomic/proposal.ts';
import type { AtomicServiceCore } from '../../../atomic/service/service-core.ts';
import type { AtomicStateMachine } from '../../../atomic/state-machine.ts';
import type { MemberSettings } from '../../../atomic/state/settings.ts';
import { messageOf } from '../../../../common/model/error.ts';
import { raisesSchema, type Raise } from '../../../../common/backup/raise.ts';
import type { Users } from '../../access/users.ts';
import type { Preparation } from '../../../atomic/state/sequences/sequence-encoding.ts';

/** The part of a group that the maintenance service uses. */
export type MaintainedGroup = {
  readonly node: Pick<NodeApi<Proposal>, 'snapshot' | 'readIndex' | 'status'>;
  readonly stateMachine: Pick<
    AtomicStateMachine,
    'checkpoints' | 'appliedIndex' | 'findUnmatchedRaise'
  >;
  readonly desiredSettings: MemberSettings;
  readonly service: Pick<AtomicServiceCore, 'listKeyspaces' | 'deleteKeyspace' | 'sequences'>;
  readonly evaluator: { readonly hasLua: boolean; preloadLua(): void };
  /** Stores durably what the leader applies when it opens a lineage. */
  readonly prepare: (preparation: Preparation) => Promise<void>;
  /** Stores a part of a backup for a reset. */
  readonly stage: (part: StageBackupRequest) => Promise<void>;
  /** Opens the newest snapshot on disk. The service closes the reader. */
  readonly openSnapshot: () => Promise<SnapshotReader | undefined>;
};

type BackupCall = ServerWritableStream<BackupRequest, BackupResponse>;

const CHUNK_BYTES = 256 * 1024;
const BUSY_RETRY_MS = 20;
/** Each backup keeps a snapshot on disk until it ends. The port cancels one that is not read. */
const BACKUPS_MAX = 2;

/** The fields that only the first chunk of a backup sets. */
const NO_HEADER = {
  lastIncludedIndex: 0,
  lastIncludedTerm: 0,
  elections: [],
  linearizable: false,
  clusterId: '',
  lineage: '',
};

const TOO_MANY_BACKUPS = new RaftError(
  'EBUSY',
  `this server is already sending ${BACKUPS_MAX} backups; try again when one has ended`,
);

/**
 * Creates the handlers of atomic.v1.MaintenanceService.
 *
 * @param statusOf - converts an error as the other administrative services do.
 */
export function createMaintenanceService(
  groups: ReadonlyMap<string, MaintainedGroup>,
  statusOf: (error: unknown) => StatusObject,
  users: Pick<Users, 'hasKeyspace'>,
): MaintenanceServiceServer {
  let backups = 0;
  const unary =
    <Request extends { readonly group: string }, Response>(
      serve: (group: MaintainedGroup, request: Request) => Promise<Response>,
    ) =>
    ({ request }: ServerUnaryCall<Request, Response>, done: sendUnaryData<Response>): void => {
      const group = groups.get(request.group);
      if (group === undefined) {
        done(unknownGroup(request.group));
        return;
      }
      serve(group, request).then(
        (response) => {
          done(null, response);
        },
        (error: unknown) => {
          done(statusOf(error));
        },
      );
    };
  return {
    getStateHash: (
      call: ServerUnaryCall<GetStateHashRequest, GetStateHashResponse>,
      done: sendUnaryData<GetStateHashResponse>,
    ) => {
      const group = groups.get(call.request.group);
      if (group === undefined) {
        done(unknownGroup(call.request.group));
        return;
      }
      const { checkpoints, appliedIndex } = group.stateMachine;
      const hash = checkpoints.hashAt(call.request.index);
      done(null, { found: hash !== undefined, hash: hash ?? 0n, appliedIndex });
    },
    getDesiredSettings: unary(({ desiredSettings, service, evaluator }, { hasLua }) => {
      if (hasLua === true) evaluator.preloadLua();
      return Promise.resolve({
        ...desiredSettings,
        sequences: [...service.sequences.rules],
        wallTimeMs: Date.now(),
        hasLua: evaluator.hasLua,
      });
    }),
    getContinuity: unary(({ service }) => Promise.resolve(service.sequences.continuity.report())),
    listKeyspaces: unary(async ({ service }) => {
      const keyspaces = await service.listKeyspaces();
      return {
        keyspaces: keyspaces.map((each) => ({ ...each, limitBytes: each.limitBytes ?? 0 })),
      };
    }),
    deleteKeyspace: unary(async ({ service }, { keyspace }) => ({
      existed: await service.deleteKeyspace(keyspace),
    })),
    listSequences: unary(async ({ service }) => ({
      sequences: (await service.sequences.list()).map((rule) => ({
        ...rule,
        lacksUser: !users.hasKeyspace(rule.keyspace),
      })),
    })),
    grantRange: unary(async ({ service }, { keyspace, prefix, token, from, to, isRecorded }) => {
      const grant = { keyspace, prefix, token, from, to, isRecorded };
      return { applied: await service.sequences.change({ type: 'grant', ...grant }) };
    }),
    closeSequences: unary(({ service }) => service.sequences.close().then(() => ({}))),
    deleteSequence: unary(async ({ service }, { keyspace, key, database }) => ({
      existed: await service.sequences.change({ type: 'deleteKey', keyspace, key, database }),
    })),
    setSequences: unary(async ({ service }, { keyspace, database, values }) => ({
      results: await service.sequences.set(keyspace, database, values),
    })),
    prepareReopening: unary(prepareReopening),
    stageBackup: unary(stageBackup),
    backup: (call: BackupCall) => {
      const group = groups.get(call.request.group);
      if (group === undefined) {
        call.emit('error', unknownGroup(call.request.group));
        return;
      }
      if (backups >= BACKUPS_MAX) {
        call.emit('error', backupFailed(TOO_MANY_BACKUPS));
        return;
      }
      backups++;
      void backUp(group, call)
        .catch((error: unknown) => call.emit('error', backupFailed(error)))
        .finally(() => backups--);
    },
  };
}

async function stageBackup(
  { node, stage }: MaintainedGroup,
  request: StageBackupRequest,
): Promise<object> {
  const { reset } = node.status().identity;
  if (reset !== undefined) {
    throw new RaftError('EBUSY', `plan ${reset.planHash} is in progress; reopen or undo it first`);
  }
  await stage(request);
  return {};
}

async function prepareReopening(
  group: MaintainedGroup,
  { lineage, raises, requireMatch }: PrepareReopeningRequest,
): Promise<object> {
  const { lineage: own = '' } = group.node.status().identity;
  if (lineage !== own)
    throw new RaftError('EINVAL', `lineage: this member has ${own}; commit the reset first`);
  const parsed = raisesSchema.safeParse(
    raises.map((raise) => ({ ...raise, amount: String(raise.amount) })),
  );
  if (raises.length > 0 && !parsed.success) {
    throw new RaftError('EINVAL', `raises: ${parsed.error.issues[0]?.message ?? ''}`);
  }
  if (requireMatch && parsed.success) await requireMatches(group, parsed.data);
  await group.prepare({ lineage, raises: parsed.data });
  return {};
}

/** @throws RaftError EINVAL if a raise matches no counter. */
async function requireMatches(
  { node, stateMachine }: MaintainedGroup,
  raises: readonly Raise[],
): Promise<void> {
  // A member that has just restarted may not have applied its log yet.
  await node.readIndex({ consistency: 'member' });
  const unmatched = await stateMachine.findUnmatchedRaise(raises);
  if (unmatched === undefined) return;
  const { keyspace, prefix } = unmatched;
  throw new RaftError(
    'EINVAL',
    `no counter of keyspace ${keyspace} starts with ${JSON.stringify(prefix)}, so its raise would have no effect`,
  );
}

/** Waits until the member is up to date, takes a snapshot and streams its files. */
async function backUp(group: MaintainedGroup, call: BackupCall): Promise<void> {
  const readIndex = await confirmedIndex(group, call.request);
  // A snapshot that is already in progress may lack writes that were acknowledged before this call.
  while (!(await trySnapshot(group))) {
    await setTimeout(BUSY_RETRY_MS);
    if (call.cancelled) return;
  }
  const reader = await group.openSnapshot();
  if (reader === undefined) {
    const remedy = 'back up another member, or stop this one and back up its data directory';
    throw new RaftError('ENODATA', `this member has applied no entries; ${remedy}`);
  }
  try {
    if (reader.meta.lastIncluded.index < (readIndex ?? 0)) {
      throw new RaftError('EAGAIN', 'the newest snapshot is older than the read index');
    }
    const { clusterId, lineage = '' } = group.node.status().identity;
    await streamFiles(reader, call, { linearizable: readIndex !== undefined, clusterId, lineage });
  } finally {
    await reader.close();
  }
  call.end();
}

/**
 * Returns the read index once this member has applied it, or undefined for a stale backup.
 *
 * @throws RaftError EAGAIN if there is no read index and the request does not allow a stale backup.
 */
async function confirmedIndex(
  { node }: MaintainedGroup,
  { allowStale }: BackupRequest,
): Promise<LogIndex | undefined> {
  try {
    return await node.readIndex({ consistency: 'member' });
  } catch (cause) {
    if (allowStale) return undefined;
    const text = `the member cannot confirm that it has every acknowledged write: ${messageOf(cause)}`;
    throw new RaftError('EAGAIN', text, { cause });
  }
}

/** Returns false if another snapshot is being saved or installed. */
async function trySnapshot({ node }: MaintainedGroup): Promise<boolean> {
  // `snapshot` would wait for a scheduled one, and then save even if the caller has gone.
  if (node.status().snapshotActivity === 'saving') return false;
  try {
    await node.snapshot();
    return true;
  } catch (error) {
    if (error instanceof RaftError && error.code === 'EBUSY') return false;
    throw error;
  }
}

async function streamFiles(
  reader: SnapshotReader,
  call: BackupCall,
  origin: Pick<BackupResponse, 'linearizable' | 'clusterId' | 'lineage'>,
): Promise<void> {
  const { index, term } = reader.meta.lastIncluded;
  const { elections = [] } = reader.meta.configuration;
  const header = {
    ...origin,
    lastIncludedIndex: index,
    lastIncludedTerm: term,
    elections: [...elections],
  };
  const lastFile = reader.files.at(-1);
  let first = true;
  for (const file of reader.files) {
    let offset = 0;
    let ended = false;
    while (!ended) {
      if (call.cancelled) return;
      const data = await reader.read(file.name, offset, CHUNK_BYTES);
      const start = offset;
      offset += data.length;
      ended = offset >= file.size;
      if (data.length === 0 && !ended) {
        throw new RaftError('EIO', `the snapshot file ${file.name} is truncated`);
      }
      await send(call, {
        file: file.name,
        offset: start,
        data,
        fileSize: start === 0 ? file.size : 0,
        fileChecksum: start === 0 ? file.checksum : '',
        ...(first ? header : NO_HEADER),
        last: file === lastFile && ended,
      });
      first = false;
    }
  }
}

/** Writes a chunk and waits until the stream drains or the client disconnects. */
function send(call: BackupCall, chunk: BackupResponse): Promise<void> {
  if (call.cancelled || call.write(chunk)) return Promise.resolve();
  return new Promise((resolve) => {
    const events = ['drain', 'cancelled', 'close'] as const;
    const finish = () => {
      for (const event of events) call.off(event, finish);
      resolve();
    };
    for (const event of events) call.on(event, finish);
  });
}

function unknownGroup(group: string): StatusObject {
  const details = `there is no group "${group}" on this server`;
  return { code: status.NOT_FOUND, details, metadata: new Metadata() };
}

function backupFailed(error: unknown): StatusObject {
  const metadata = new Metadata();
  if (error instanceof RaftError) {
    metadata.set('raft-error', error.code);
    metadata.set('raft-error-number', String(error.number));
  }
  return { code: status.UNAVAILABLE, details: messageOf(error), metadata };
}
