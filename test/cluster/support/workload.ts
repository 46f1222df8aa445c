import { expect } from '@jest/globals';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { program, runInCluster, withClusterAccess } from './cluster-access.ts';
import type { ClusterUnderTest } from './cluster-under-test.ts';
import { apply, kubectl } from './kubectl.ts';
import { loadPod } from './load.ts';
import type { CheckReport, Progress } from './workload-main.ts';

const POD = 'application';
const PROGRAM = '/tmp/workload.mts';
/** The client library in the test image. */
const CLIENT = '/app/dist/client/index.js';

/** The acknowledgements that an application received, in order. */
export class Timeline {
  readonly #steps: readonly Progress[];

  constructor(steps: readonly Progress[]) {
    this.#steps = steps;
  }

  /** Returns what had been acknowledged before a time. @throws Error if nothing had. */
  before(timeMs: number): Progress {
    const step = this.#steps.findLast(({ atMs }) => atMs < timeMs);
    if (step !== undefined) return step;
    throw new Error(`no write was acknowledged before ${new Date(timeMs).toISOString()}`);
  }

  /** Returns the increments per second between two times. */
  rate(fromMs: number, toMs: number): number {
    return ((this.before(toMs).total - this.before(fromMs).total) * 1_000) / (toMs - fromMs);
  }

  /** Returns the longest time without an acknowledgement between two times, in milliseconds. */
  longestGapMs(fromMs: number, toMs: number): number {
    const times = this.#steps.map(({ atMs }) => atMs).filter((at) => at > fromMs && at < toMs);
    return [...times, toMs].reduce((gap, at, n) => Math.max(gap, at - (times[n - 1] ?? fromMs)), 0);
  }
}

/** An application in a pod. In a namespace of its own, it outlives the clusters that it writes to. */
export class Workload {
  readonly #namespace: string;

  constructor(namespace: string) {
    this.#namespace = namespace;
  }

  async start(): Promise<void> {
    const pod = loadPod(POD, this.#namespace);
    // Without a request, the application would get less CPU time than a backup's Job.
    const resources = { requests: { cpu: '100m' } };
    const containers = pod.spec.containers.map((container) => ({ ...container, resources }));
    await apply({ ...pod, spec: { ...pod.spec, containers } });
    const ready = ['--for=condition=Ready', `pod/${POD}`, '--timeout=300s'];
    await kubectl('-n', this.#namespace, 'wait', ...ready);
    const source = readFileSync(join(import.meta.dirname, 'workload-main.ts'), 'utf8');
    const script = source.replace('../../../client/index.ts', CLIENT);
    await runInCluster(this.#exec('sh', '-c', `printf %s "$0" >${PROGRAM}`, script));
  }

  /** Writes `count` counters with IDs, names and TTLs. */
  async fill(cluster: ClusterUnderTest, count: number): Promise<void> {
    await runInCluster(this.#command(cluster, 'fill', count));
  }

  /**
   * Runs `during` while `callers` increment a counter and a writer adds counters, from the number
   * `first` on. A single caller pauses between its calls. Fails if a call fails.
   */
  async underLoad(
    cluster: ClusterUnderTest,
    { first, callers }: { readonly first: number; readonly callers: number },
    during: () => Promise<void>,
  ): Promise<Timeline> {
    const { command, env } = withClusterAccess(this.#command(cluster, 'load', first, callers));
    const [name = '', ...args] = command;
    const child = spawn(name, args, { env: { ...process.env, ...env } });
    const ended = Promise.all([text(child.stdout), text(child.stderr), once(child, 'close')]);
    try {
      await cluster.eventually('the load has started', async () => {
        if (child.exitCode !== null) return true;
        return Number(await cluster.operation(`${cluster.name}-0`, 'get', 'total')) > 10;
      });
      await during();
    } finally {
      child.stdin.end();
      await ended;
    }
    const [output, errors] = await ended;
    expect(errors).toBe('');
    return new Timeline(JSON.parse(output) as readonly Progress[]);
  }

  /** Fails unless a cluster has these counters with their values and TTLs, and these increments. */
  async expectData(
    cluster: ClusterUnderTest,
    { created, total }: Pick<Progress, 'created' | 'total'>,
  ): Promise<void> {
    const output = await runInCluster(this.#command(cluster, 'check', created));
    const report = JSON.parse(output) as CheckReport;
    expect(report).toMatchObject({ wrong: 0, examples: [] });
    expect(report.total).toBeGreaterThanOrEqual(total);
  }

  #command(cluster: ClusterUnderTest, name: string, ...numbers: readonly number[]): string[] {
    const servers = `${cluster.name}.${cluster.namespace}.svc:8100`;
    return this.#exec('node', PROGRAM, servers, name, ...numbers.map(String));
  }

  #exec(...command: readonly string[]): string[] {
    return [program('kubectl'), '-n', this.#namespace, 'exec', '-i', POD, '--', ...command];
  }
}
