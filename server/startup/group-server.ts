import { randomUUID } from 'node:crypto';
import { resolve } from 'node:path';
import { performance } from 'node:perf_hooks';
import { NEWEST_FORMAT } from '../../common/counters/format.ts';
import { OLDEST_PEER_RELEASE } from '../../common/model/oldest-release.ts';
import { BackupStaging } from '../data-dir/backup-staging.ts';
import { ActivityLog } from '../observability/activity-log.ts';
import { APPLY_TURN_MS } from '../atomic/apply-turns.ts';
import { ClockSkews } from '../atomic/clock-skews.ts';
import { Availability } from '../atomic/forwarding/availability.ts';
import { LeadershipTransfer } from '../atomic/forwarding/leadership-transfer.ts';
import type { Ping } from '../atomic/forwarding/leader-probe.ts';
import { ForwardingRouter } from '../atomic/forwarding/router.ts';
import { connectToLeader } from '../ports/grpc/counters/leader-connection.ts';
import type { Proposal } from '../atomic/proposal.ts';
import { desiredSettings, memoryLimitBytes } from '../atomic/service/desired-settings.ts';
import type { KeyspaceLimits, MemberSettings } from '../atomic/state/settings.ts';
import { AtomicServiceCore } from '../atomic/service/service-core.ts';
import { SnapshotFormatError } from '../atomic/snapshot/format.ts';
import { AtomicStateMachine } from '../atomic/state-machine.ts';
import { CliServiceService } from '../../proto/gen/raft/v1/cli.ts';
import { CallProblems } from '../observability/diagnosis/call-problems.ts';
import { SURVEY_TIMEOUT_MS } from '../observability/diagnosis/leader-survey.ts';
import { timedFileSystem } from '../observability/disk-timing.ts';
import type { ServerGroup, ServerOptions } from '../config/server-options.ts';
import { MaintenanceClient } from '../ports/grpc/counters/maintenance-client.ts';
import { OriginMetadata } from '../ports/grpc/counters/origin.ts';
import { SelfCheck } from '../atomic/self-check.ts';
import type { Recorder } from '../ports/http/recorded-metrics.ts';
import { ScriptCaches } from '../ports/resp/commands/script-cache.ts';
import { StepEvaluator } from '../ports/resp/procedures/evaluator.ts';
import { LuaPreload } from '../ports/resp/procedures/lua-preload.ts';
import {
  Node,
  Problems,
  systemClock,
  type Clock,
  type Logger,
  type SnapshotReader,
} from '../raft/index.ts';
import { lockDirectory } from '../raft/storage/fs/directory-lock.ts';
import { openStorage } from '../raft/storage/open-storage.ts';
import { corruptFile } from '../raft/storage/storage-error.ts';
import { CorruptionMarker } from '../data-dir/corruption-marker.ts';
import { restoreIfRequested } from '../data-dir/restore.ts';
import { fetchSnapshot } from '../raft/transport/snapshot/copier.ts';
import { throttled } from '../raft/transport/snapshot/throttle.ts';
import type { NetworkTransport } from '../raft/transport/peer/network-transport.ts';
import type { MemberChannels } from '../raft/transport/member-channels.ts';
import { PreparationFile } from '../data-dir/preparation-file.ts';
import { collectGarbage } from './garbage.ts';
import { Calls } from '../ports/calls/calls.ts';
import { asMember } from '../../common/grpc/unary-call.ts';

const MILLISECONDS = 1_000;
const MIB = 1_048_576;

/** One Raft group on this server: its node, state machine, service and activity log. */
export type GroupServer = {
  readonly group: string;
  readonly node: Node<Proposal>;
  readonly stateMachine: AtomicStateMachine;
  /** Executes calls on this member, and redirects those that need the leader. */
  readonly service: AtomicServiceCore;
  /** Its senders serve any call, through `service` or the leader. Close it after the node has stopped. */
  readonly router: ForwardingRouter;
  /** The lineage, cluster ID and incarnation that are sent with every gRPC response. */
  readonly origin: OriginMetadata;
  readonly availability: Availability;
  readonly leadershipTransfer: LeadershipTransfer;
  readonly activity: ActivityLog;
  /** The finished calls of this member's own callers. */
  readonly calls: Calls;
  readonly desiredSettings: MemberSettings;
  readonly clockSkews: ClockSkews;
  readonly scripts: ScriptCaches;
  readonly evaluator: StepEvaluator;
  /** Shared with the node, which lists them in its status. */
  readonly problems: Problems;
  readonly callProblems: CallProblems;
  readonly openSnapshot: () => Promise<SnapshotReader | undefined>;
  readonly prepare: PreparationFile['write'];
  readonly stage: BackupStaging['receive'];
  /** Stops the service and the self-check, but not the node. */
  readonly close: () => void;
};

/** Dependencies shared by the groups of one server. */
export type GroupDependencies = {
  readonly transport: NetworkTransport;
  readonly logger: Logger;
  readonly members: MemberChannels;
  /** The memory of the calls that a group has accepted and not yet completed. */
  readonly callBytesMax: number;
  readonly keyspaceLimits: () => KeyspaceLimits;
  /** Returns the number of keyspaces that have users, which divide the caches. */
  readonly keyspaceCount: () => number;
  readonly loopDelayMaxMs: () => number;
  readonly recorder: Recorder;
};

/**
 * Opens the data directory of a group and starts its node.
 *
 * @throws RaftError if the directory cannot be used.
 */
export async function startGroup(
  group: ServerGroup,
  options: ServerOptions,
  deps: GroupDependencies,
): Promise<GroupServer> {
  const { transport, logger } = deps;
  const clock: Clock = systemClock;
  const problems = new Problems(clock);
  const callProblems = new CallProblems({
    group: group.name,
    rules: options.sequences,
    fetchStatus: (peerId) => {
      const request = { groupId: group.name, peerId, linearizable: false };
      return deps.members.call(
        peerId,
        asMember(CliServiceService.getStatus),
        request,
        SURVEY_TIMEOUT_MS,
      );
    },
    now: () => clock.now(),
    problems,
    logger,
  });
  const dataPath = resolve(group.dataPath);
  const marker = new CorruptionMarker(dataPath, { problems, logger });
  const node = new Node<Proposal>(group.name, options.peer);
  const stateMachine = new AtomicStateMachine({
    mapCapacity: options.mapCapacity,
    logAppliedTask: options.logAppliedTask,
    logger,
    clock,
    applyTurnMs: APPLY_TURN_MS,
    collectGarbage,
    onCorruption: (corruption) => {
      node.fail(corruption.message);
      marker.record(corruption);
    },
  });
  const preparation = new PreparationFile(dataPath);
  await restoreIfRequested(group, options, logger);
  await preparation.load();
  const fileSystem = timedFileSystem({
    directory: `${dataPath}/log`,
    onSync: (durationMs) => {
      callProblems.recordSync(durationMs);
      deps.recorder.recordLogSync(group.name, durationMs);
    },
    onDirectorySync: (durationMs) => {
      callProblems.recordDirectorySync(durationMs);
    },
  });
  const storage = await openStorage(fileSystem, {
    dataPath,
    group: group.name,
    peer: options.peer,
    clusterId: options.clusterId,
    generateIncarnation: randomUUID,
    segmentBytesMax: options.raftMaxSegmentSize,
    sync: options.raftSync,
    clock,
    acceptLostVote: options.acceptLostVote,
    lock: lockDirectory,
    onLostDurableMark: (message) => {
      logger.warn(message, { dataPath });
    },
  });
  const { incarnation } = storage.identity.current();
  const snapshotIndex = storage.snapshots.lastIndex();
  const staging = new BackupStaging(group, options, () => storage.identity.current());
  try {
    await marker.recover({ incarnation, snapshotIndex });
    await staging.recover(preparation);
  } catch (error) {
    staging.close();
    await storage.close();
    throw error;
  }
  try {
    await node.init({
      stateMachine,
      storage,
      transport,
      clock,
      logger,
      problems,
      seed: Math.floor(Math.random() * 2 ** 32),
      initialVoters: options.conf,
      initialState: options.initialState,
      copySnapshot: throttled(fetchSnapshot, options.snapshotFetchMibPerSecond * MIB),
      formatVersionMin: OLDEST_PEER_RELEASE.format,
      oldestRelease: OLDEST_PEER_RELEASE.version,
      formatVersionMax: NEWEST_FORMAT,
      formatVersionKept: options.keepFormat === '' ? undefined : Number(options.keepFormat),
      electionTimeoutMs: options.electionTimeoutMs,
      catchUpTimeoutMs: options.catchUpTimeoutMs,
      clockDriftMaxMs: options.maxClockDriftMs,
      leaderLease: options.raftEnableLeaderLease,
      snapshotIntervalMs: options.snapshotInterval * MILLISECONDS,
      scrubIntervalMs: options.scrubIntervalS * MILLISECONDS,
      snapshotLogBytes: options.snapshotLogBytes,
      pendingTasksMax: options.pendingTasksMax,
      pendingBytesMax: options.pendingBytesMax,
      appendBytesMax: options.raftMaxBodySize,
      inFlightEntriesMax: options.inFlightEntriesMax,
      inFlightBytesMax: options.inFlightBytesMax,
    });
  } catch (error) {
    staging.close();
    await node.shutdown();
    if (!(error instanceof SnapshotFormatError)) throw error;
    throw corruptFile(`the snapshot in ${dataPath}`, error.message, error);
  }
  if (!storage.identity.current().joined) {
    logger.info(
      'not a member yet: waiting to be added or bootstrapped; see --initial-state and --dev',
    );
  }
  const served = serve(node, stateMachine, { options, deps, problems, callProblems, preparation });
  return {
    ...served,
    close: () => {
      staging.close();
      served.close();
    },
    problems,
    prepare: (next) => preparation.write(next),
    stage: (part) => staging.receive(part),
    openSnapshot: () => storage.snapshots.open(),
  };
}

/** Starts the service, the activity log and the self-check for a running node. */
function serve(
  node: Node<Proposal>,
  stateMachine: AtomicStateMachine,
  {
    options,
    deps,
    problems,
    callProblems,
    preparation,
  }: {
    readonly options: ServerOptions;
    readonly deps: GroupDependencies;
    readonly problems: Problems;
    readonly callProblems: CallProblems;
    readonly preparation: PreparationFile;
  },
): Omit<GroupServer, 'openSnapshot' | 'problems' | 'prepare' | 'stage'> {
  const { group } = node;
  const { logger, members } = deps;
  const clock = systemClock;
  const calls = new Calls((keyspace) => stateMachine.state.keyspaces.get(keyspace) !== undefined);
  const activity = new ActivityLog({
    takeCalls: () => calls.endInterval(),
    now: () => performance.now(),
    wallTimeMs: () => Date.now(),
    appliedOperations: () => stateMachine.appliedOperations,
    loopDelayMaxMs: deps.loopDelayMaxMs,
  });
  const clockSkews = new ClockSkews(clock);
  const maintenance = new MaintenanceClient(group, members, clockSkews);
  const memoryBytes = memoryLimitBytes();
  const settings = desiredSettings(options, { memoryBytes, groups: options.groups.length });
  // A leader evaluates the scripts of all members, even if it has no Redis port itself.
  const { keyspaceCount } = deps;
  const scripts = new ScriptCaches(keyspaceCount);
  const entryBytesMax = options.pendingBytesMax;
  const evaluator = new StepEvaluator({ scripts, keyspaceCount, clock, logger, entryBytesMax });
  const exchange = maintenance.exchangeLuaUse.bind(maintenance);
  const luaPreload = new LuaPreload({ node, evaluator, exchange, clock, logger });
  const service = new AtomicServiceCore({
    node,
    stateMachine,
    clock,
    logger,
    problems,
    settings,
    keyspaceLimits: deps.keyspaceLimits,
    fetchSettings: (peer) => maintenance.fetchSettings(peer),
    sequences: {
      rules: options.sequences,
      fetchRules: async (peer) => (await maintenance.fetchSettings(peer)).sequences,
      fetchContinuity: (peer) => maintenance.fetchContinuity(peer),
      preparation: (lineage) => preparation.of(lineage),
    },
    checkTerm: options.checkTerm,
    evaluator: evaluator.evaluate,
    limits: {
      entryOperationsMax: options.entryOperationsMax,
      inFlightBytesMax: options.pendingBytesMax,
      messageBytesMax: options.messageBytesMax,
    },
    observer: callProblems,
    onWriteLatency: (durationMs) => {
      activity.recordWrite(durationMs);
      callProblems.recordWait(durationMs);
      deps.recorder.recordWrite(group, durationMs);
    },
    onReadLatency: (durationMs) => {
      activity.recordRead(durationMs);
      callProblems.recordWait(durationMs);
      deps.recorder.recordRead(group, durationMs);
    },
  });
  const ping: Ping = (call) => {
    const sentAt = clock.now();
    const succeeded: typeof call.succeeded = (nothing, position) => {
      const durationMs = clock.now() - sentAt;
      callProblems.recordPing(durationMs);
      deps.recorder.recordPing(group, durationMs);
      call.succeeded(nothing, position);
    };
    router.ping(node.isLeader() ? call : { ...call, succeeded });
  };
  const availability = new Availability({
    node,
    ping,
    sequences: service.sequences,
    problems,
    logger,
  });
  const leadershipTransfer = new LeadershipTransfer({
    node,
    logger,
  });
  const router = new ForwardingRouter({
    node,
    local: (keyspace) => service.serviceOf(keyspace),
    pacer: service.pacer,
    connect: (leader, origin) => connectToLeader(leader, origin, { group, clock, members, node }),
    clock,
    availability,
    limits: { bytesMax: deps.callBytesMax, batchBytesMax: options.pendingBytesMax },
    isUpgraded: () => stateMachine.state.format === NEWEST_FORMAT,
  });
  const selfCheck = new SelfCheck({
    node,
    stateMachine,
    clock,
    logger,
    problems,
    fetchHash: (peer, index) => maintenance.fetchHash(peer, index),
    onResult: (result) => {
      deps.recorder.recordStateCheck(group, result);
    },
  });
  selfCheck.start();
  const close = () => {
    service.close();
    selfCheck.close();
    luaPreload.close();
  };
  return {
    group,
    node,
    stateMachine,
    service,
    router,
    origin: new OriginMetadata(() => node.origin()),
    availability,
    leadershipTransfer,
    activity,
    calls,
    callProblems,
    desiredSettings: settings,
    clockSkews,
    scripts,
    evaluator,
    close,
  };
}
