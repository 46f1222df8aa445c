import { Client, credentials, Metadata } from '@grpc/grpc-js';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { MembershipClient } from '../../../client/admin/index.ts';
import { connect, type AtomicClient } from '../../../client/index.ts';
import { DIALECT } from '../../../client/api/arguments.ts';
import { reportOperations } from '../../../common/counters/reservations.ts';
import { encodeRows } from '../../../common/counters/row-writer.ts';
import * as api from '../../../proto/gen/atomic/v1/atomic.ts';
import {
  ClusterProcess,
  type ClusterProcessOptions,
  type ServerProcess,
} from '../processes/cluster-process.ts';
import { elementsOf, RawClient } from '../resp/raw-client.ts';
import { writeUsersFile } from '../processes/users.ts';

export const DAY_MS = 86_400_000;
/** Each has a user of the same name. */
export const KEYSPACES = ['default', 'shop'];
/** The same calls are made before and after the snapshot, on keys with these prefixes. */
export const PARTS = ['snapshot', 'log'];
/** A token returns only after a day. */
export const RATE = { count: 100, periodMs: 100 * DAY_MS, burst: 10 };
/** A restore ends the sessions of a keyspace with sequences, so the rule has its own. */
export const RULE = { keyspace: 'billing', prefix: 'invoices', step: 1_000 };
/** The one database beside 0 that has keys. */
export const DATABASE = '3';

/**
 * The data directories of all releases belong to this member. It listens on a leased port instead,
 * where clients reach it as through a forwarded port.
 */
export const PEER = '127.0.0.1:25971:0:0';
const PASSWORD = 'fixture-password';
const TIMEOUT_MS = 60_000;

/** The server that writes the fixtures of a release, or that runs on a copy of them. */
export class FixtureServer implements AsyncDisposable {
  readonly cluster: ClusterProcess;
  readonly #resources = new AsyncDisposableStack();

  constructor(options: Pick<ClusterProcessOptions, 'nodeFlags' | 'program' | 'env'> = {}) {
    this.cluster = new ClusterProcess({
      ...options,
      size: 1,
      resp: true,
      dataPathOf: () => this.dataPath,
      flagsOf: () => [
        `--peer=${PEER}`,
        `--conf=${PEER}`,
        '--cluster_id=fixture',
        `--auth_secret_file=${this.secretFile}`,
        `--users_file=${this.#usersFile}`,
        '--memory_budget_mib=64',
        '--request_window_s=86400',
        '--raft_max_segment_size=4096',
        '--snapshot_interval=0',
        `--sequences=${JSON.stringify([RULE])}`,
      ],
    });
    this.#resources.defer(() => this.cluster.stop());
    writeFileSync(this.secretFile, 'the secret of the fixtures');
  }

  get dataPath(): string {
    return join(this.cluster.folder, 'data');
  }

  get secretFile(): string {
    return join(this.cluster.folder, 'secret');
  }

  get process(): ServerProcess {
    return this.cluster.server(0);
  }

  get #usersFile(): string {
    return join(this.cluster.folder, 'users.json');
  }

  async start(): Promise<void> {
    await this.limitShop(2 ** 20);
    await this.cluster.start();
  }

  /** Writes the users file, with this memory limit for the keyspace `shop`. */
  async limitShop(memoryBytes: number): Promise<void> {
    await writeUsersFile(this.#usersFile, [
      { name: 'default', password: PASSWORD },
      { name: 'shop', password: PASSWORD, limits: { memoryBytes } },
      // Only the administrator writes in these.
      { name: RULE.keyspace },
      { name: 'removed' },
    ]);
  }

  /** Returns an administrator's client, which is closed with the server at the latest. */
  client(keyspace: string): AtomicClient {
    const access = { authSecretFile: this.secretFile, keyspace, timeoutMs: TIMEOUT_MS };
    return this.#resources.use(connect({ servers: this.cluster.conf, direct: false, ...access }));
  }

  admin(keyspace = 'default'): MembershipClient {
    const access = { authSecretFile: this.secretFile, keyspace, timeoutMs: TIMEOUT_MS };
    return this.#resources.use(
      new MembershipClient({ group: 'Atomic', conf: this.cluster.conf, ...access }),
    );
  }

  /** Sends commands on one connection, and returns the last reply. @throws Error if one fails. */
  async redis(user: string, ...commands: readonly (readonly string[])[]): Promise<string> {
    using client = await RawClient.connect(this.process.respPort);
    let reply = '';
    for (const command of [['AUTH', user, PASSWORD], ...commands]) {
      reply = await client.call(...command);
      if (reply.startsWith('-')) throw new Error(`${command.join(' ')}: ${reply}`);
    }
    return reply;
  }

  /** Runs `atomic admin`. @throws Error if it fails. */
  async adminCommand(...args: readonly string[]): Promise<void> {
    const flags = [`--conf=${this.cluster.conf}`, `--auth-secret-file=${this.secretFile}`];
    const { code, stderr } = await this.cluster.atomic('admin', ...args, ...flags);
    if (code !== 0) throw new Error(`atomic admin ${args.join(' ')}: ${stderr}`);
  }

  async redisCommands(): Promise<string[]> {
    const list = await this.redis('default', ['COMMAND', 'LIST']);
    return elementsOf(list).map((element) => element.split('\r\n')[1] ?? '');
  }

  /** Opens a session that is never closed, and returns its ID. */
  async registerSession(user: string): Promise<number> {
    const kind = api.OperationBatch_Kind.KIND_REGISTER_SESSION;
    return (await this.#send(user, { kind })).sessionId;
  }

  /** Sends or resends the first write of a session, which adds 1. Returns the value in its result. */
  async addInSession(user: string, sessionId: number, key: string): Promise<bigint> {
    const { values } = await this.#send(user, {
      firstWriteId: { sessionId, sequence: 1, lowestPending: 1 },
      operations: encodeRows([{ type: 'add', key, delta: 1n }]).bytes,
    });
    return Buffer.from(values).readBigInt64LE();
  }

  /** Records the usage of a reservation at once, which a client does only after a second. */
  async reportUsage(user: string, id: string, totals: readonly bigint[]): Promise<void> {
    await this.#send(user, { operations: encodeRows(reportOperations(id, totals, DIALECT)).bytes });
  }

  /** Describes every key and reservation of database 0 in one line. TTLs are rounded to days. */
  async contents(): Promise<string[]> {
    const lines: string[] = [];
    for (const { name: keyspace } of await this.admin().listKeyspaces()) {
      for await (const { name, value, ttlMs, isText } of this.client(keyspace).list()) {
        const entry = isText
          ? await this.#describeValue(keyspace, name)
          : `counter ${name} = ${value}`;
        lines.push(`${keyspace}: ${entry}, ${expiryOf(ttlMs)}`);
      }
      const reservations = this.admin(keyspace).listReservations();
      for await (const { id, holds, keepOnExpiry, ttlMs } of reservations) {
        const held = holds
          .map(
            ({ name, amount, recorded }) =>
              `${amount} of ${name}${recorded === undefined ? '' : ` with ${recorded} used`}`,
          )
          .join(' and ');
        const verb = keepOnExpiry ? 'keeps' : 'holds';
        lines.push(`${keyspace}: reservation ${id} ${verb} ${held}, ${expiryOf(ttlMs)}`);
      }
    }
    return lines.sort();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#resources.disposeAsync();
  }

  /** gRPC lists a hash as a text. */
  async #describeValue(user: string, name: string): Promise<string> {
    const isHash = (await this.redis(user, ['TYPE', name])).includes('hash');
    const reply = await this.redis(user, [isHash ? 'HGETALL' : 'GET', name]);
    return `${isHash ? 'hash' : 'text'} ${name} = ${JSON.stringify(reply)}`;
  }

  async #send(user: string, batch: Partial<api.OperationBatch>): Promise<api.BatchResult> {
    const { path, requestSerialize, responseDeserialize } = api.AtomicServiceService.session;
    const metadata = new Metadata();
    metadata.set('authorization', `Bearer ${user}:${PASSWORD}`);
    const client = new Client(this.cluster.conf, credentials.createInsecure());
    const stream = client.makeBidiStreamRequest(
      path,
      requestSerialize,
      responseDeserialize,
      metadata,
    );
    try {
      stream.write({ batches: [{ ...api.OperationBatch.create(), number: 1, ...batch }] });
      const [{ results }] = (await once(stream, 'data')) as [api.SessionResponse];
      const [result] = results;
      if (result !== undefined && result.failure === undefined) return result;
      throw new Error(`the batch failed: ${JSON.stringify(result?.failure)}`);
    } finally {
      stream.on('error', () => undefined).cancel();
      client.close();
    }
  }
}

function expiryOf(ttlMs: number | undefined): string {
  return ttlMs === undefined ? 'no TTL' : `TTL ${Math.round(ttlMs / DAY_MS)} days`;
}
