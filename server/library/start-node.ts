import { randomInt, randomUUID } from 'node:crypto';
import { resolve } from 'node:path';
import { isUint8Array } from 'node:util/types';
import { toPeerId } from '../../common/model/peer-id.ts';
import { NameRule } from '../../common/security/name-rule.ts';
import { ServerCertificates } from '../config/certificates.ts';
import { dialingTls, loadSecret } from '../config/credentials.ts';
import { isLoopback } from '../config/loopback.ts';
import { GrpcPort } from '../ports/grpc/listener/grpc-port.ts';
import { METHOD_RULES } from '../ports/grpc/listener/method-rules.ts';
import type { ServerTls } from '../ports/tls/tls-acceptor.ts';
import {
  Node,
  parsePeers,
  peerFields,
  RaftError,
  silentLogger,
  systemClock,
  type Logger,
  type LogId,
  type NodeOptions,
  type PeerId,
  type StateMachine,
  type Task,
} from '../raft/index.ts';
import { lockDirectory } from '../raft/storage/fs/directory-lock.ts';
import { nodeFileSystem } from '../raft/storage/fs/node-file-system.ts';
import { openStorage } from '../raft/storage/open-storage.ts';
import { PEER_MESSAGE_BYTES_MAX } from '../raft/transport/member-channels.ts';
import { NetworkTransport } from '../raft/transport/peer/network-transport.ts';
import { RAFT_SERVICE, raftService } from '../raft/transport/raft-service.ts';
import { fetchSnapshot } from '../raft/transport/snapshot/copier.ts';

/** How long a shutdown waits for open calls before it closes their connections. */
const SHUTDOWN_GRACE_MS = 1_000;
/** An entry that fits in no message would block all later ones. This leaves room for the rest of one. */
const TASK_BYTES_MAX = PEER_MESSAGE_BYTES_MAX - 2 ** 20;

/** Mutual TLS between the members of a group. */
export type StartNodeTls = {
  /** A directory with `tls.crt`, `tls.key` and `ca.crt`. Changed files are reloaded. */
  readonly path: string;
  /** The names that members' certificates may have, for example `*.raft.example.net`. */
  readonly peerNames: readonly string[];
};

/** Where and how a node runs. The tuning options are those of `NodeOptions`. @interface */
export type StartNodeOptions<Context = unknown> = Pick<
  NodeOptions<Context>,
  | 'electionTimeoutMs'
  | 'leaderLease'
  | 'clockDriftMaxMs'
  | 'snapshotIntervalMs'
  | 'snapshotLogBytes'
  | 'scrubIntervalMs'
  | 'pendingTasksMax'
  | 'pendingBytesMax'
> & {
  /** The directory for the log, votes and snapshots. Created if it does not exist. */
  readonly dataPath: string;
  /** This member's address as the others reach it: `host:port`. */
  readonly peer: string;
  /**
   * The group's initial voters, including `peer`; the same list on every member. Ignored once the
   * data directory holds a configuration. Omit it for a member that joins an existing group: the
   * node then waits until the leader calls `addPeer`.
   */
  readonly voters?: readonly string[];
  /**
   * Allows creating the group from `voters` in an empty data directory. Set it only for the group's
   * first start: members that lost their data and bootstrap again would form a second group whose
   * writes conflict with the first one's.
   */
  readonly bootstrap?: boolean;
  /** Must start empty: the node loads the latest snapshot into it and replays the log. */
  readonly stateMachine: StateMachine<Context>;
  /** The name of the group, the same on every member. Default: `default`. */
  readonly group?: string;
  /** The local address to listen on. Default: the host of `peer`. */
  readonly listenAddress?: string;
  /** Required unless the node uses only loopback addresses. Pass `'off'` on a trusted network. */
  readonly tls?: StartNodeTls | 'off';
  /** A file with a shared secret. The node sends it to its peers and requires it from callers. */
  readonly secretFile?: string;
  /** Default: nothing is logged. */
  readonly logger?: Logger;
};

/**
 * Starts one member of a Raft group, with its log on disk and a gRPC port for its peers. Resolves
 * when the port is open, which can be before a leader is elected. `shutdown` of the returned node
 * closes the port and unlocks the data directory.
 *
 * @throws RaftError EINVAL for invalid options, an address at which it cannot listen or a data
 *   directory of another member; EBUSY if the port or the directory is in use; EIO if the
 *   directory is corrupt. Nothing is left open.
 * @group Essentials
 */
export async function startNode<Context = unknown>(
  options: StartNodeOptions<Context>,
): Promise<Node<Context>> {
  const {
    dataPath,
    group = 'default',
    logger = silentLogger,
    stateMachine,
    bootstrap = false,
  } = options;
  const peer = parsePeer(options.peer);
  const initialVoters = parseVoters(options, peer);
  checkStateMachine(stateMachine);
  const { host, port } = peerFields(peer);
  const { listenAddress = host, secretFile } = options;

  const clock = systemClock;
  const secret = secretFile === undefined ? undefined : loadSecret(secretFile, logger);
  const tls = openTls(options.tls, [host, listenAddress], logger);
  const transport = new NetworkTransport({ clock, logger, secret, tls: dialingTls(tls) });
  const listener = new GrpcPort({ clock, logger, tls, secret });
  listener.addService(RAFT_SERVICE, raftService(transport), METHOD_RULES.raft);
  const node = new ListeningNode<Context>(group, peer, async () => {
    tls?.identity[Symbol.dispose]();
    await transport.close();
    await listener.close(SHUTDOWN_GRACE_MS);
  });

  try {
    const storage = await openStorage(nodeFileSystem, {
      dataPath: resolve(dataPath),
      group,
      peer,
      generateIncarnation: randomUUID,
      lock: lockDirectory,
      onLostDurableMark: (message) => {
        logger.warn(message, { dataPath });
      },
    });
    if (initialVoters.size > 0 && !bootstrap && !storage.identity.current().joined) {
      await storage.close();
      throw emptyDirectoryError(dataPath);
    }
    await node.init({
      ...options,
      storage,
      transport,
      clock,
      logger,
      seed: randomInt(2 ** 32),
      initialVoters,
      initialState: bootstrap ? 'new' : 'existing',
      copySnapshot: fetchSnapshot,
    });
    await listener.listen(listenAddress, port, { host: 'listenAddress', port: 'peer' });
    return node;
  } catch (error) {
    await node.shutdown();
    throw error;
  }
}

/** A node that owns its transport and port and closes them when it shuts down. */
class ListeningNode<Context> extends Node<Context> {
  readonly #closeNetwork: () => Promise<void>;
  #closed: Promise<void> | undefined;

  constructor(group: string, peer: PeerId, closeNetwork: () => Promise<void>) {
    super(group, peer);
    this.#closeNetwork = closeNetwork;
  }

  override apply(task: Task<Context>): Promise<LogId> {
    if (isUint8Array(task.data) && task.data.length > TASK_BYTES_MAX) {
      const text = `the task's data exceeds ${TASK_BYTES_MAX} bytes; split it into several tasks`;
      return Promise.reject(new RaftError('EINVAL', text));
    }
    return super.apply(task);
  }

  override shutdown(): Promise<void> {
    this.#closed ??= super.shutdown().finally(this.#closeNetwork);
    return this.#closed;
  }

  override async join(): Promise<void> {
    await super.join();
    await Promise.allSettled([this.#closed]);
  }
}

function emptyDirectoryError(dataPath: string): RaftError {
  return new RaftError(
    'EINVAL',
    `${dataPath} holds no data of this group. For the group's first start, pass bootstrap: true. ` +
      'If this member lost its data, omit voters, then call removePeer and addPeer on the leader',
  );
}

function parsePeer(text: string): PeerId {
  const peer = toPeerId(text, 'peer');
  if (peerFields(peer).port === 0) {
    throw new RaftError('EINVAL', 'peer: other members cannot reach port 0; choose a fixed port');
  }
  return peer;
}

function parseVoters(
  { voters = [], bootstrap = false }: Pick<StartNodeOptions, 'voters' | 'bootstrap'>,
  peer: PeerId,
): ReadonlySet<PeerId> {
  if (bootstrap && voters.length === 0) {
    throw new RaftError('EINVAL', 'bootstrap: a new group needs voters; list them in voters');
  }
  const parsed = parsePeers([voters].flat().join(','));
  if (!parsed.ok) throw new RaftError('EINVAL', `voters: ${parsed.reason}`);
  if (parsed.peers.size > 0 && !parsed.peers.has(peer)) {
    throw new RaftError(
      'EINVAL',
      `voters: the list does not contain ${peer}; add it, or omit voters to join an existing group`,
    );
  }
  return parsed.peers;
}

function checkStateMachine<Context>(
  stateMachine: Partial<StateMachine<Context>> | undefined,
): void {
  if (stateMachine?.onApply === undefined) {
    throw new RaftError('EINVAL', 'stateMachine: pass an object with an onApply method');
  }
  // A snapshot that cannot be loaded would replace the log and make the next start fail.
  if ((stateMachine.onSnapshotSave === undefined) !== (stateMachine.onSnapshotLoad === undefined)) {
    throw new RaftError(
      'EINVAL',
      'stateMachine: implement both onSnapshotSave and onSnapshotLoad, or neither',
    );
  }
}

function openTls(
  tls: StartNodeOptions['tls'],
  hosts: readonly string[],
  logger: Logger,
): (ServerTls & { readonly identity: Disposable }) | undefined {
  if (tls === 'off') return undefined;
  if (tls === undefined) {
    const exposed = hosts.find((host) => !isLoopback(host));
    if (exposed === undefined) return undefined;
    throw new RaftError(
      'EINVAL',
      `tls: ${exposed} is not a loopback address, so other hosts could read and change the ` +
        "group's data; pass certificates, or tls: 'off' on a trusted network",
    );
  }
  const peers = new NameRule(tls.peerNames.join(','));
  const identity = new ServerCertificates({
    folder: tls.path,
    peers: { rule: peers, setting: 'tls.peerNames ' },
    clock: systemClock,
    logger,
  });
  const none = new NameRule('');
  return { mode: 'require', identity, rules: { peers, admins: none, clients: none } };
}
