import { expect } from '@jest/globals';
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { temporaryFolder } from '../../../scripts/deploy/temporary-folder.ts';
import { lockViolations } from '../../faults/packages/lock-holds.ts';
import { Driver } from '../../languages/clients/driver.ts';
import { PACKAGE_CLIENTS, type ClientBuilds } from './client-builds.ts';
import { withClusterAccess } from './cluster-access.ts';
import type { ClusterUnderTest } from './cluster-under-test.ts';
import { onNodeAsPod } from './node-command.ts';
import type { Call } from './paced-calls.ts';
import { callersOf, PackageCallers } from './package-callers.ts';
import type { Caller } from './tls-callers-main.ts';
import { SECRET_FOLDER, UserPod } from './user-pod.ts';

const PROGRAM = '/tmp/tls-callers.mjs';
/** The client library in the test image. */
const CLIENT = '/app/dist/client/index.js';
/** With this many new connections, it is practically certain that each of three members gets one. */
const CALLS_TO_ALL_MEMBERS = 25;

/** Starts a process with the clients that are in use. Disposal lets its open calls end. */
type Application = () => Promise<AsyncDisposable>;

/**
 * Callers that add to a counter or use locks over TLS, with only the Secret of a user. JavaScript and
 * Redis callers run in a pod, and Go and Python callers on a node.
 */
export class TlsCallers implements AsyncDisposable {
  readonly #calls: (Call & { readonly key: string; readonly version: string | undefined })[] = [];
  readonly #cluster: ClusterUnderTest;
  readonly #key: string;
  readonly #redisKey: string;
  readonly #pod: UserPod;
  readonly #running = new Map<Application, AsyncDisposable>();
  readonly #callers = new Set<string>();
  #clients: ClientBuilds | undefined;
  #module = CLIENT;
  #mayFail = false;
  #isCrashing = false;
  #brokenCalls = 0;

  /** @param redisKey - the counter of `newRedis`, whose broken calls make its total uncertain. */
  constructor(cluster: ClusterUnderTest, key: string, redisKey = key) {
    this.#cluster = cluster;
    this.#key = key;
    this.#redisKey = redisKey;
    this.#pod = new UserPod(cluster, 'tls-callers');
  }

  /** The numbers that the callers have got from `key`, in the order of their arrival. */
  get values(): readonly number[] {
    return this.#valuesOf(this.#key);
  }

  /** Like `values`, for `redisKey`. */
  get redisValues(): readonly number[] {
    return this.#valuesOf(this.#redisKey);
  }

  /** The number of Redis calls that have failed during `crash`. Each may have been applied. */
  get brokenCalls(): number {
    return this.#brokenCalls;
  }

  /** The highest fencing number that a caller has got, or 0. */
  get highestFence(): number {
    const grants = this.#calls.flatMap(({ fence, holds }) => holds ?? { fence });
    return grants.reduce((highest, { fence = 0 }) => Math.max(highest, fence), 0);
  }

  /** The certificates that the Redis port has presented, one for each call. */
  get shown(): readonly NonNullable<Call['shown']>[] {
    return this.#calls.flatMap(({ shown }) => shown ?? []);
  }

  /** Starts the pod. Without `clients`, the callers use the JavaScript client of the test image. */
  async prepare(user: string, clients?: ClientBuilds): Promise<void> {
    await this.#cluster.usersApplied();
    await this.#pod.start(user);
    await this.#pod.install(join(import.meta.dirname, 'tls-callers-main.ts'), PROGRAM);
    if (clients !== undefined) await this.#use(clients);
  }

  /** Starts further callers in the pod, and resolves once they count. */
  start(...callers: readonly Caller[]): Promise<void> {
    return this.#run(() => Promise.resolve(this.#spawnInPod(callers)));
  }

  /** Starts the callers of the Go and Python clients that `prepare` has got. */
  async startPackages(): Promise<void> {
    for (const client of PACKAGE_CLIENTS) await this.#run(() => this.#spawnOnNode(client));
  }

  /** Restarts one process after another with other clients, while the others keep calling. */
  async replaceClients(clients: ClientBuilds): Promise<void> {
    await this.#use(clients);
    for (const [application, running] of this.#running) {
      await running[Symbol.asyncDispose]();
      await this.#run(application);
    }
  }

  /** Waits until every caller has succeeded once more. */
  async continue(): Promise<void> {
    const from = this.#calls.length;
    await this.until('every caller counts', () => {
      const succeeded = this.#calls.slice(from).filter(({ error }) => error === undefined);
      return new Set(succeeded.map(({ caller }) => caller)).size === this.#callers.size;
    });
  }

  /** Waits until the members present only certificates that `isExpected` accepts. */
  async see(what: string, isExpected: (shown: NonNullable<Call['shown']>) => boolean) {
    await this.until(`the members present ${what}`, () => {
      const calls = this.#calls.filter(({ caller }) => caller === 'newRedis');
      const last = calls.slice(-CALLS_TO_ALL_MEMBERS);
      const isComplete = last.length === CALLS_TO_ALL_MEMBERS;
      return isComplete && last.every(({ shown }) => shown !== undefined && isExpected(shown));
    });
    await this.continue();
  }

  /** Waits for a condition, and fails as soon as a call has failed or a lock has broken its promise. */
  async until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    await this.#cluster.eventually(what, async () => {
      if (!this.#mayFail) expect(this.#errors()).toEqual([]);
      return holds();
    });
  }

  /** Until `killAndRecover` resolves, Redis calls may fail, because that caller does not retry. */
  async crash(killAndRecover: () => Promise<void>): Promise<void> {
    this.#isCrashing = true;
    await killAndRecover();
    await this.continue();
    this.#isCrashing = false;
  }

  /** From now on, calls may fail. None may have failed so far. */
  allowFailures(): void {
    expect(this.#errors()).toEqual([]);
    this.#mayFail = true;
  }

  /** Stops the callers. Fails if a call has failed or a number was issued twice. */
  async finish(): Promise<void> {
    await this.continue();
    await this[Symbol.asyncDispose]();
    this.#printCounts();
    if (!this.#mayFail) expect(this.#errors()).toEqual([]);
    for (const values of [this.values, this.redisValues])
      expect(new Set(values).size).toBe(values.length);
    const fences = this.#calls.flatMap(({ fence }) => fence ?? []);
    expect(fences).toEqual(fences.toSorted((a, b) => a - b));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await using stopping = new AsyncDisposableStack();
    for (const running of this.#running.values()) stopping.use(running);
    this.#running.clear();
  }

  async #use(clients: ClientBuilds): Promise<void> {
    this.#clients = clients;
    this.#module = `/tmp/client-${randomUUID()}.mjs`;
    await this.#pod.install(clients.module, this.#module);
  }

  async #run(application: Application): Promise<void> {
    this.#running.set(application, await application());
    await this.continue();
  }

  #spawnInPod(callers: readonly Caller[]): AsyncDisposable {
    const args = [SECRET_FOLDER, this.#module, this.#key, this.#redisKey, ...callers];
    const { command, env } = withClusterAccess(this.#pod.interactive('node', PROGRAM, ...args));
    const [first = '', ...rest] = command;
    const child = spawn(first, rest, {
      env: { ...process.env, ...env },
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    const closed = once(child, 'close');
    const record = this.#recorder(callers);
    createInterface(child.stdout).on('line', (line) => {
      record(JSON.parse(line) as Call);
    });
    return {
      async [Symbol.asyncDispose]() {
        child.stdin.end();
        await closed;
      },
    };
  }

  async #spawnOnNode(client: (typeof PACKAGE_CLIENTS)[number]): Promise<AsyncDisposable> {
    const { drivers } = this.#clients ?? assert.fail('`prepare` has got no clients');
    const read = (path: string) => this.#pod.run('cat', path);
    await using parts = new AsyncDisposableStack();
    const authority = join(parts.use(temporaryFolder()).path, 'ca.crt');
    writeFileSync(authority, await read(`${SECRET_FOLDER}/ca.crt`));
    const url = `${await read(`${SECRET_FOLDER}/grpc-uri`)}&ca=${authority}`;
    const command = onNodeAsPod(await read('/etc/resolv.conf'), drivers[client]);
    const record = this.#recorder(callersOf(client));
    parts.use(new PackageCallers(new Driver(client, command, url), this.#key, record));
    return parts.move();
  }

  /** Returns the function that records the calls of a new process. */
  #recorder(callers: readonly string[]): (call: Call) => void {
    for (const caller of callers) this.#callers.add(caller);
    const version = this.#clients?.version;
    return (call) => {
      const isRedis = call.caller === 'newRedis';
      if (isRedis && this.#isCrashing && call.error !== undefined) this.#brokenCalls++;
      else this.#calls.push({ ...call, key: isRedis ? this.#redisKey : this.#key, version });
    };
  }

  #valuesOf(key: string): readonly number[] {
    return this.#calls.flatMap((call) => (call.key === key ? (call.value ?? []) : []));
  }

  #errors(): readonly string[] {
    const holds = this.#calls.flatMap((call) => call.holds ?? []);
    return [...this.#calls.flatMap(({ error }) => error ?? []), ...lockViolations(holds)];
  }

  #printCounts(): void {
    const { namespace } = this.#cluster;
    const groups = Map.groupBy(this.#calls, ({ caller, version }) =>
      version === undefined ? caller : `${caller} (${version})`,
    );
    for (const [caller, calls] of groups) {
      const failed = calls.filter(({ error }) => error !== undefined).length;
      const grants = calls.flatMap(({ holds }) => holds ?? []).length;
      const longestMs = calls.reduce((most, call) => Math.max(most, call.durationMs), 0);
      const counts = `${calls.length} calls, ${failed} failed, ${grants} turns at the lock`;
      process.stderr.write(`${namespace}: ${caller}: ${counts}, longest ${longestMs} ms\n`);
    }
    process.stderr.write(`${namespace}: ${this.#brokenCalls} Redis calls broke in crashes\n`);
  }
}
