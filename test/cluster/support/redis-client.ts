import { expect } from '@jest/globals';
import { randomUUID } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { bundle } from '../../../scripts/bundle-programs.ts';
import { TestAuthority } from '../../../scripts/certificate-authority.ts';
import { program, runInCluster } from './cluster-access.ts';
import type { ClusterUnderTest } from './cluster-under-test.ts';
import { apply } from './kubectl.ts';
import { loadPod } from './load.ts';
import type { RedisReport } from './redis-client-main.ts';

const PROGRAM = '/tmp/redis-client.mjs';
/** Linux limits one argument to 128 KiB. */
const ARGUMENT_LENGTH_MAX = 100_000;
const POD = 'redis-client';
const SECRET_FOLDER = '/credentials';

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

  constructor(cluster: ClusterUnderTest, user = 'default') {
    this.#cluster = cluster;
    this.#user = user;
  }

  /** Starts the client's pod, which waits for the user's Secret. */
  async start(): Promise<void> {
    const { name, namespace } = this.#cluster;
    const { spec, ...pod } = loadPod(POD, namespace);
    const volume = { name: 'credentials', secret: { secretName: `${name}-user-${this.#user}` } };
    const mount = { name: volume.name, mountPath: SECRET_FOLDER, readOnly: true };
    const containers = spec.containers.map((container) => ({
      ...container,
      volumeMounts: [...container.volumeMounts, mount],
    }));
    await apply({ ...pod, spec: { ...spec, containers, volumes: [...spec.volumes, volume] } });
    await this.#cluster.kubectl('wait', '--for=condition=Ready', `pod/${POD}`, '--timeout=300s');
    // Passed in arguments, because kubectl exec can lose the end of a large standard input.
    const source = await bundledProgram();
    for (let at = 0; at < source.length; at += ARGUMENT_LENGTH_MAX) {
      const part = source.slice(at, at + ARGUMENT_LENGTH_MAX);
      await runInCluster(this.#exec('sh', '-c', `printf %s "$0" >>${PROGRAM}`, part));
    }
  }

  /** Returns the URI that the pod sees in the mounted Secret. */
  uri(): Promise<string> {
    return runInCluster(this.#exec('cat', `${SECRET_FOLDER}/uri`));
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
      await runInCluster(this.#exec('sh', '-c', `: >${stopFile}`));
      await hasEnded;
    }
    const report = await running;
    process.stderr.write(`Redis client: ${JSON.stringify(report)}\n`);
    const { calls } = report;
    expect(report).toMatchObject({ errors: [], distinctValues: calls, total: calls });
    return report;
  }

  async #run(...args: readonly string[]): Promise<RedisReport> {
    const output = await runInCluster(this.#exec('node', PROGRAM, SECRET_FOLDER, ...args));
    return JSON.parse(output) as RedisReport;
  }

  async #grpcFlags(): Promise<readonly string[]> {
    const url = await this.#cluster.credential(this.#user, 'grpc-uri');
    const trust = url.startsWith('atomicrafts:') ? [`--tls-ca-file=${SECRET_FOLDER}/ca.crt`] : [];
    return [`--url=${url}`, ...trust];
  }

  #exec(...command: readonly string[]): readonly string[] {
    const { namespace } = this.#cluster;
    return [program('kubectl'), '-n', namespace, 'exec', POD, '--', ...command];
  }
}

/** Returns the client as one file, because the image has no node_modules. */
async function bundledProgram(): Promise<string> {
  using cleanUp = new DisposableStack();
  const folder = cleanUp.adopt(mkdtempSync(join(tmpdir(), 'atomicraft-')), (path) => {
    rmSync(path, { recursive: true, force: true });
  });
  const outfile = join(folder, 'client.mjs');
  const entryPoints = [join(import.meta.dirname, 'redis-client-main.ts')];
  await bundle({ entryPoints, outfile, format: 'esm', minify: true });
  return readFileSync(outfile, 'utf8');
}
