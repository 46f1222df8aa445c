import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { program, runInCluster, withClusterAccess } from './cluster-access.ts';
import type { ClusterUnderTest } from './cluster-under-test.ts';
import { apply, kubectl } from './kubectl.ts';
import { loadPod } from './load.ts';

const PROGRAM = '/tmp/number-callers.mts';

/** Callers that draw numbers with INCR through a cluster's Service, and outlive its namespace. */
export class NumberCallers {
  /** The numbers of all runs, in the order of their arrival. */
  readonly numbers: bigint[] = [];
  /** The error replies of all runs. */
  readonly errors: string[] = [];
  readonly #namespace: string;
  readonly #cluster: ClusterUnderTest;
  readonly #key: string;
  #runs = 0;
  #stop: (() => Promise<unknown>) | undefined;

  /** The callers' pods run in `namespace`. */
  constructor(namespace: string, cluster: ClusterUnderTest, key: string) {
    this.#namespace = namespace;
    this.#cluster = cluster;
    this.#key = key;
  }

  /** Starts the callers in a new pod, by default on any node. */
  async start(nodeName?: string): Promise<void> {
    const name = `callers-${String(++this.#runs)}`;
    const pod = loadPod(name, this.#namespace);
    await apply({ ...pod, spec: { ...pod.spec, nodeName } });
    const ready = ['--for=condition=Ready', `pod/${name}`, '--timeout=300s'];
    await kubectl('-n', this.#namespace, 'wait', ...ready);
    const exec = [program('kubectl'), '-n', this.#namespace, 'exec', '-i', name, '--'];
    const source = readFileSync(join(import.meta.dirname, 'number-callers-main.ts'), 'utf8');
    await runInCluster([...exec, 'sh', '-c', `printf %s "$0" >${PROGRAM}`, source]);
    const host = `${this.#cluster.name}.${this.#cluster.namespace}.svc`;
    const { command, env } = withClusterAccess([...exec, 'node', PROGRAM, host, this.#key]);
    const [first = '', ...args] = command;
    const child = spawn(first, args, {
      env: { ...process.env, ...env },
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    const closed = once(child, 'close');
    createInterface(child.stdout).on('line', (reply) => {
      if (reply.startsWith(':')) this.numbers.push(BigInt(reply.slice(1)));
      else this.errors.push(reply);
    });
    this.#stop = () => {
      child.stdin.end();
      return closed;
    };
  }

  /** Resolves once the callers have their last replies. Does nothing if they do not run. */
  async stop(): Promise<void> {
    await this.#stop?.();
    this.#stop = undefined;
  }

  /** Waits until the callers have drawn `count` further numbers. */
  async draw(count: number): Promise<void> {
    const goal = this.numbers.length + count;
    try {
      await this.#cluster.eventually(`the callers draw ${String(count)} numbers`, () =>
        Promise.resolve(this.numbers.length >= goal),
      );
    } catch (error) {
      throw new Error(`${String(error)}\nlast error: ${this.errors.at(-1) ?? ''}`, {
        cause: error,
      });
    }
  }
}
