import { expect } from '@jest/globals';
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { TestAuthority } from '../../../scripts/certificate-authority.ts';
import type { ClusterUnderTest } from './cluster-under-test.ts';
import { apply } from './kubectl.ts';
import type { RedisReport } from './redis-client-main.ts';
import { SECRET_FOLDER, UserPod } from './user-pod.ts';

const PROGRAM = '/tmp/redis-client.mjs';
const POD = 'redis-client';

/** Creates the Secret with a certificate for the members, which Redis clients can verify too. */
export async function applyMemberCertificate(
  { name, namespace }: ClusterUnderTest,
  secretName: string,
): Promise<void> {
  const authority = await TestAuthority.create('test cluster CA');
  const names = [`*.${name}-peer.${namespace}.svc`, `${name}.${namespace}.svc`];
  const { cert, key } = await authority.issue({ names });
  const stringData = { 'tls.crt': cert, 'tls.key': key, 'ca.crt': authority.cert };
  const metadata = { name: secretName, namespace };
  await apply({ apiVersion: 'v1', kind: 'Secret', metadata, stringData });
}

/** A stock Redis client in a pod that has nothing but the Secret of one user. */
export class RedisClient {
  readonly #cluster: ClusterUnderTest;
  readonly #user: string;
  readonly #pod: UserPod;

  constructor(cluster: ClusterUnderTest, user = 'default') {
    this.#cluster = cluster;
    this.#user = user;
    this.#pod = new UserPod(cluster, POD);
  }

  /** Starts the client's pod, which waits for the user's Secret. */
  async start(): Promise<void> {
    await this.#pod.start(this.#user);
    await this.#pod.install(join(import.meta.dirname, 'redis-client-main.ts'), PROGRAM);
  }

  /** Returns the URI that the pod sees in the mounted Secret. */
  uri(): Promise<string> {
    return this.#pod.run('cat', `${SECRET_FOLDER}/uri`);
  }

  /** Makes one call on each connection, by default with the Secret's URI, and returns the errors. */
  async errorsWith(...uri: readonly [] | readonly [string]): Promise<readonly string[]> {
    return (await this.#run('probe', PROGRAM, ...uri)).errors;
  }

  /** Runs the `atomic` command in the client's pod. */
  atomic(...args: readonly string[]): Promise<string> {
    return this.#cluster.operation(POD, ...args);
  }

  /** Takes both steps of the first rotation. `user` is the only entry of `spec.users`. */
  async rotatePassword(user: object = { name: this.#user }): Promise<void> {
    const cluster = this.#cluster;
    const setKeys = async (...passwordKeys: readonly string[]): Promise<void> => {
      await cluster.patch({ users: [{ ...user, passwordKeys }] });
      await cluster.usersApplied();
    };
    const old = await this.uri();
    await setKeys('password', 'next');
    await cluster.eventually('the pod has the new URI', async () => (await this.uri()) !== old);
    expect(await this.errorsWith(old)).toEqual([]);
    await setKeys('next');
  }

  /**
   * Runs `disturb` while the client counts through the Service. Fails if a call fails, a value is
   * returned twice, or the counter differs from the number of calls.
   */
  async whileCounting(disturb: () => Promise<void>): Promise<RedisReport> {
    const cluster = this.#cluster;
    const key = randomUUID();
    const stopFile = `/tmp/${key}`;
    const running = this.#run(key, stopFile);
    const hasEnded = running.then(
      () => Infinity,
      () => Infinity,
    );
    const value = async (): Promise<number> =>
      Number(await this.atomic('get', key, ...(await this.#grpcFlags())));
    const countingContinues = async (): Promise<void> => {
      const before = await value();
      await cluster.eventually('the Redis client counts', async () => {
        return (await Promise.race([hasEnded, value()])) > before;
      });
    };
    try {
      await countingContinues();
      await disturb();
      await countingContinues();
    } finally {
      await this.#pod.run('sh', '-c', `: >${stopFile}`);
      await hasEnded;
    }
    const report = await running;
    process.stderr.write(`Redis client: ${JSON.stringify(report)}\n`);
    const { calls } = report;
    expect(report).toMatchObject({ errors: [], distinctValues: calls, total: calls });
    return report;
  }

  async #run(...args: readonly string[]): Promise<RedisReport> {
    const output = await this.#pod.run('node', PROGRAM, SECRET_FOLDER, ...args);
    return JSON.parse(output) as RedisReport;
  }

  async #grpcFlags(): Promise<readonly string[]> {
    const url = await this.#cluster.credential(this.#user, 'grpc-uri');
    const trust = url.startsWith('atomicrafts:') ? [`--tls-ca-file=${SECRET_FOLDER}/ca.crt`] : [];
    return [`--url=${url}`, ...trust];
  }
}
