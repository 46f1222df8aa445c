import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { bundle } from '../../../scripts/bundle-programs.ts';
import { program, runInCluster } from './cluster-access.ts';
import type { ClusterUnderTest } from './cluster-under-test.ts';
import { apply } from './kubectl.ts';
import { loadPod } from './load.ts';

/** Where the pod mounts the Secret. */
export const SECRET_FOLDER = '/credentials';
/** Linux limits one argument to 128 KiB. */
const ARGUMENT_LENGTH_MAX = 100_000;

/** An application's pod, which has nothing but the Secret of one user. */
export class UserPod {
  readonly #cluster: ClusterUnderTest;
  readonly #name: string;

  constructor(cluster: ClusterUnderTest, name: string) {
    this.#cluster = cluster;
    this.#name = name;
  }

  /** Starts the pod, which waits for the user's Secret. */
  async start(user: string): Promise<void> {
    const { name, namespace } = this.#cluster;
    const { spec, ...pod } = loadPod(this.#name, namespace);
    const volume = { name: 'credentials', secret: { secretName: `${name}-user-${user}` } };
    const mount = { name: volume.name, mountPath: SECRET_FOLDER, readOnly: true };
    const containers = spec.containers.map((container) => ({
      ...container,
      // Without a request, the pod would get almost no CPU time on a busy node.
      resources: { requests: { cpu: '100m' } },
      volumeMounts: [...container.volumeMounts, mount],
    }));
    await apply({ ...pod, spec: { ...spec, containers, volumes: [...spec.volumes, volume] } });
    const ready = ['--for=condition=Ready', `pod/${this.#name}`, '--timeout=300s'];
    await this.#cluster.kubectl('wait', ...ready);
  }

  /** Writes a module of this machine to `path`, as one file, because the image has no node_modules. */
  async install(module: string, path: string): Promise<void> {
    // Passed in arguments, because kubectl exec can lose the end of a large standard input.
    const source = await bundled(module);
    for (let at = 0; at < source.length; at += ARGUMENT_LENGTH_MAX) {
      const part = source.slice(at, at + ARGUMENT_LENGTH_MAX);
      await this.run('sh', '-c', `printf %s "$0" >>${path}`, part);
    }
  }

  /** Runs a command in the pod, and resolves with its output. */
  run(...command: readonly string[]): Promise<string> {
    return runInCluster([...this.#exec(), '--', ...command]);
  }

  /** Returns the command line that runs a command in the pod and passes standard input on. */
  interactive(...command: readonly string[]): readonly string[] {
    return [...this.#exec(), '--stdin', '--', ...command];
  }

  #exec(): readonly string[] {
    return [program('kubectl'), '-n', this.#cluster.namespace, 'exec', this.#name];
  }
}

async function bundled(module: string): Promise<string> {
  using cleanUp = new DisposableStack();
  const folder = cleanUp.adopt(mkdtempSync(join(tmpdir(), 'atomicraft-')), (path) => {
    rmSync(path, { recursive: true, force: true });
  });
  const outfile = join(folder, 'module.mjs');
  await bundle({ entryPoints: [module], outfile, format: 'esm', minify: true });
  return readFileSync(outfile, 'utf8');
}
