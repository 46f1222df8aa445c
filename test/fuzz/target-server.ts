import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import type { Socket } from 'node:net';
import { join } from 'node:path';
import { duplexPair } from 'node:stream';
import { connect as connectTls } from 'node:tls';
import { connect, type AtomicClient } from '../../client/index.ts';
import { MembershipClient } from '../../client/admin/membership-client.ts';
import type { GetReplicaResponse } from '../../proto/gen/raft/v1/cli.ts';
import type { PeerId } from '../../common/model/ids.ts';
import { TestAuthority, writeTlsFolder } from '../../scripts/certificate-authority.ts';
import { bulk } from '../../server/ports/resp/protocol/reply.ts';
import { ClusterProcess } from '../support/processes/cluster-process.ts';
import { RawClient } from '../support/resp/raw-client.ts';
import { peerId } from '../support/raft/transport-host.ts';
import { TcpProxy } from '../support/network/tcp-proxy.ts';
import { evaluateIn } from './inspector.ts';
import { checkProcess } from './verdict.ts';

/** Recording of a connection stops after this many bytes. */
const RECORDED_BYTES_MAX = 32_768;
/** Counter IDs that random input is unlikely to hit. */
const KNOWN = Array.from({ length: 50 }, (_, at) => 0x5eed_0000_0000_0000n + BigInt(at));
const TIMEOUT_MS = 20_000;
const SERVER_NAME = 'server.fuzz.test';
const MIB = 2 ** 20;
/** Allowed variation in open files, because log segments and peer connections open and close. */
const DESCRIPTORS_SLACK = 8;
/** Expression that returns a process's live memory in bytes after a garbage collection. */
const HELD = '{ gc(); const { heapUsed, external } = process.memoryUsage(); heapUsed + external; }';

/** Ports and peer ID of the fuzzed server. */
export type Ports = {
  readonly peer: PeerId;
  readonly grpc: number;
  readonly http: number;
  readonly health: number;
  readonly resp: number;
};

/** Recorded traffic to the server, one buffer per connection. */
export type Recordings = {
  readonly peers: readonly Buffer[];
  readonly client: readonly Buffer[];
  /** A TLS ClientHello. */
  readonly clientHello: Buffer;
};

/** Open files and live memory of an idle server. */
export type Footprint = { readonly descriptors: number; readonly heldMiB: number };

/**
 * A group of three real servers, of which the first receives the malformed input. Its peers and a
 * valid client reach it through a proxy that records their traffic.
 */
export class TargetServer implements AsyncDisposable {
  readonly ports: Ports;
  readonly #cluster: ClusterProcess;
  readonly #proxy: TcpProxy;
  readonly #client: AtomicClient;
  readonly #admin: MembershipClient;
  /** Stays open while other connections send malformed input. */
  #redis: RawClient | undefined;
  #value = 0n;
  #descriptorsAtFirst = 0;

  private constructor(ports: Ports, cluster: ClusterProcess, proxy: TcpProxy) {
    this.ports = ports;
    this.#cluster = cluster;
    this.#proxy = proxy;
    // A connection can drop on a busy machine, and each write must still be applied exactly once.
    this.#client = connect({ servers: cluster.conf, timeoutMs: TIMEOUT_MS, exactlyOnce: true });
    this.#admin = new MembershipClient({ group: 'Atomic', conf: cluster.conf });
  }

  static async start(): Promise<{
    readonly target: TargetServer;
    readonly recordings: Recordings;
  }> {
    const cluster: ClusterProcess = new ClusterProcess({
      size: 3,
      nodeFlags: ['--inspect=0'],
      flagsOf: (number) => (number === 0 ? flagsOfFirst(ports, tls) : []),
    });
    const lease = cluster.ports;
    const ports: Ports = {
      peer: peerId(`127.0.0.1:${String(lease.first)}`),
      grpc: lease.at(50),
      health: lease.at(51),
      resp: lease.at(52),
      http: lease.at(100),
    };
    const tls = join(cluster.folder, 'tls');
    await writeCertificate(tls);
    const sent = new Map<Socket, Buffer>();
    const proxy = await TcpProxy.listen(lease.first, () => ports.grpc);
    proxy.onSent = (caller, bytes) => {
      const before = sent.get(caller) ?? Buffer.alloc(0);
      if (before.length < RECORDED_BYTES_MAX) sent.set(caller, Buffer.concat([before, bytes]));
    };
    const target = new TargetServer(ports, cluster, proxy);
    await cluster.start();
    await target.#loadLua();
    // Make the server a follower to record a leader's traffic. Until then it may have received
    // none.
    await target.lead(false);
    const peers = new Set(sent.keys());
    await target.checkCounters();
    target.#descriptorsAtFirst = target.#descriptors();
    const recorded = (isPeer: boolean): Buffer[] =>
      [...sent].flatMap(([caller, bytes]) => (peers.has(caller) === isPeer ? [bytes] : []));
    const clientHello = await recordHello();
    return { target, recordings: { peers: recorded(true), client: recorded(false), clientHello } };
  }

  /** Transfers leadership to the fuzzed server if `leads`, otherwise to another server. */
  async lead(leads: boolean): Promise<void> {
    const to = this.#cluster.server(leads ? 0 : 1).peer;
    await this.#admin.transferLeader(to);
    await this.#cluster.until(`${to} is the leader`, async () => {
      return (await this.#admin.getStatus(to)).state === 'LEADER';
    });
  }

  replica(): Promise<GetReplicaResponse> {
    return this.#admin.getReplica(this.ports.peer);
  }

  /** Writes the next value to every known counter, and fails if a previous value was wrong. */
  async checkCounters(): Promise<void> {
    const next = this.#value + 1n;
    const before = await Promise.all(KNOWN.map((id) => this.#client.exchange(id, next)));
    const wrong = before.find((value) => value !== this.#value);
    if (wrong !== undefined)
      throw new Error(`a counter had the value ${wrong}, expected ${this.#value}`);
    await this.#checkOverResp(next);
    this.#value = next;
  }

  /** The first script at a leader allocates Lua's 16 MiB, which would look like a leak. */
  async #loadLua(): Promise<void> {
    await this.lead(true);
    using redis = await RawClient.connect(this.ports.resp);
    await this.#cluster.until('a script runs', async () => {
      return (await redis.call('EVAL', 'return 1', '0')) === ':1\r\n';
    });
  }

  async #checkOverResp(expected: bigint): Promise<void> {
    this.#redis ??= await RawClient.connect(this.ports.resp);
    const reply = await this.#redis.call('GET', String(KNOWN[0]));
    // On a busy machine, a command can reach the port's fixed timeout.
    if (reply === bulk(String(expected)) || reply.startsWith('-ERR not applied')) return;
    throw new Error(`GET returned ${JSON.stringify(reply)}, expected ${expected}`);
  }

  /** @throws Error if a server has logged an exception or has exited. */
  assertAlive(): void {
    for (const server of this.#cluster.servers) {
      checkProcess(server);
      if (server.child.exitCode === 0) throw new Error(`server ${server.number} has stopped`);
    }
  }

  /** Waits until the server has closed the fuzzer's connections, and returns its resource usage. */
  async atRest(): Promise<Footprint> {
    const max = this.#descriptorsAtFirst + DESCRIPTORS_SLACK;
    await this.#cluster.until(`no more than ${max} file descriptors`, async () => {
      await Promise.resolve();
      return this.#descriptors() <= max;
    });
    const descriptors = this.#descriptors();
    // The inspector gets another address when the server relaunches itself.
    const log = readFileSync(this.#cluster.server(0).log, 'utf8');
    const url = log.match(/ws:\S+/g)?.at(-1) ?? '';
    return { descriptors, heldMiB: Number(await evaluateIn(url, HELD)) / MIB };
  }

  #descriptors(): number {
    return readdirSync(`/proc/${String(this.#cluster.server(0).child.pid)}/fd`).length;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#redis?.[Symbol.dispose]();
    await this.#client.close();
    await this.#admin[Symbol.asyncDispose]();
    await this.#cluster.stop();
    await this.#proxy.close();
  }
}

async function writeCertificate(tls: string): Promise<void> {
  const ca = await TestAuthority.create('fuzz');
  writeTlsFolder(tls, { ...(await ca.issue({ names: [SERVER_NAME] })), ca: ca.cert });
}

function flagsOfFirst(ports: Ports, tls: string): readonly string[] {
  return [
    `--port=${String(ports.grpc)}`,
    `--health_port=${String(ports.health)}`,
    `--resp_port=${String(ports.resp)}`,
    `--peer=${ports.peer}`,
    '--reflection=true',
    // Accept both TLS and plaintext, so that both are fuzzed.
    '--tls_mode=prefer',
    `--tls_path=${tls}`,
    `--tls_peer_names=${SERVER_NAME}`,
  ];
}

async function recordHello(): Promise<Buffer> {
  const [near, far] = duplexPair();
  const socket = connectTls({ socket: near });
  socket.on('error', () => undefined);
  const [hello] = (await once(far, 'data')) as [Buffer];
  socket.destroy();
  return hello;
}
