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
import { LOAD_POD, startLoadPod } from './load.ts';
import type { RedisReport } from './redis-client-main.ts';

const PROGRAM = '/tmp/redis-client.mjs';
/** Linux limits one argument to 128 KiB. */
const ARGUMENT_LENGTH_MAX = 100_000;
const PASSWORD_SECRET = 'redis-password';

/** The part of a spec that uses the Secrets of `RedisClient`. */
export const SECURED_RESP = {
  tls: { secretName: 'members' },
  resp: { enabled: true, passwordSecret: { name: PASSWORD_SECRET } },
};

/** A stock Redis client in the load pod, which is set up as docs/guides/kubernetes-clients.md describes. */
export class RedisClient {
  readonly #cluster: ClusterUnderTest;
  readonly #host: string;

  constructor(cluster: ClusterUnderTest) {
    this.#cluster = cluster;
    this.#host = `${cluster.name}.${cluster.namespace}.svc`;
  }

  /** Creates the certificates of the members and the client, and starts the client's pod. */
  async start(): Promise<void> {
    const { name, namespace } = this.#cluster;
    const serverNames = `*.${name}-peer.${namespace}.svc`;
    const authority = await TestAuthority.create('test cluster CA');
    const secret = async (secretName: string, names: readonly string[]): Promise<object> => {
      const { cert, key } = await authority.issue({ names });
      return this.#secret(secretName, {
        'tls.crt': cert,
        'tls.key': key,
        'ca.crt': authority.cert,
      });
    };
    await apply(
      await secret(SECURED_RESP.tls.secretName, [serverNames, this.#host]),
      await secret('client', ['app.test']),
    );
    await startLoadPod(this.#cluster, { secretName: 'client', serverNames });
    // Passed in arguments, because kubectl exec can lose the end of a large standard input.
    const source = await bundledProgram();
    for (let at = 0; at < source.length; at += ARGUMENT_LENGTH_MAX) {
      const part = source.slice(at, at + ARGUMENT_LENGTH_MAX);
      await runInCluster(this.#exec('sh', '-c', `printf %s "$0" >>${PROGRAM}`, part));
    }
  }

  /** Creates or updates the Secret with the password. */
  async storePassword(password: string): Promise<void> {
    await apply(this.#secret(PASSWORD_SECRET, { password }));
  }

  /** Makes one call on each connection and returns the distinct errors. */
  async errorsWith({ password = '', tls = true }): Promise<readonly string[]> {
    return (await this.#run('probe', PROGRAM, password, tls ? '/tls' : '')).errors;
  }

  /**
   * Runs `disturb` while the client counts through the Service. Fails if a call fails, a value is
   * returned twice, or the counter differs from the number of calls.
   */
  async whileCounting(password: string, disturb: () => Promise<void>): Promise<RedisReport> {
    const cluster = this.#cluster;
    const key = randomUUID();
    const stopFile = `/tmp/${key}`;
    const running = this.#run(key, stopFile, password, '/tls');
    const hasEnded = running.then(
      () => Infinity,
      () => Infinity,
    );
    const value = async (): Promise<number> =>
      Number(await cluster.operation(LOAD_POD, 'get', key, `--conf=${this.#host}:8100`));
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
    const output = await runInCluster(this.#exec('node', PROGRAM, this.#host, ...args));
    return JSON.parse(output) as RedisReport;
  }

  #secret(name: string, stringData: Readonly<Record<string, string>>): object {
    const metadata = { name, namespace: this.#cluster.namespace };
    return { apiVersion: 'v1', kind: 'Secret', metadata, stringData };
  }

  #exec(...command: readonly string[]): readonly string[] {
    const { namespace } = this.#cluster;
    return [program('kubectl'), '-n', namespace, 'exec', LOAD_POD, '--', ...command];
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
