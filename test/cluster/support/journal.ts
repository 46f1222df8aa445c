import type { ClusterUnderTest } from './cluster-under-test.ts';
import { apply, kubectl } from './kubectl.ts';
import { loadPod } from './load.ts';

const POD = 'journal';
const ACKNOWLEDGED = '/tmp/acknowledged';
const PID_FILE = '/tmp/journal.pid';

/**
 * Script that writes consecutive counters once each, and records each acknowledged write with its
 * time. A failed write is not recorded, because its outcome is unknown.
 */
const WRITER = `
import { appendFileSync, writeFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { connect } from '/app/dist/client/index.js';
const [servers, first] = process.argv.slice(1);
writeFileSync('${PID_FILE}', String(process.pid));
let ended = false;
process.on('SIGINT', () => { ended = true; });
const client = connect({ servers, timeoutMs: 5000 });
for (let id = BigInt(first); !ended; id++) {
  await pause(20);
  try {
    await client.exchange(id, id);
    appendFileSync('${ACKNOWLEDGED}', id + ' ' + new Date().toISOString() + '\\n');
  } catch (error) {
    process.stderr.write(String(error) + '\\n');
  }
}
await client[Symbol.asyncDispose]();
`;

/** Script that prints the acknowledged writes whose value is missing. */
const READER = `
import { readFileSync } from 'node:fs';
import { connect } from '/app/dist/client/index.js';
const [servers] = process.argv.slice(1);
const client = connect({ servers, timeoutMs: 60000 });
for (const line of readFileSync('${ACKNOWLEDGED}', 'utf8').trim().split('\\n')) {
  const [id, time] = line.split(' ');
  const value = await client.get(BigInt(id));
  if (value !== BigInt(id)) process.stdout.write(id + ' ' + time + '\\n');
}
await client[Symbol.asyncDispose]();
`;

/** An acknowledged write. */
export type Written = { readonly id: string; readonly at: Date };

/** A client in a pod that records its acknowledged writes. */
export class Journal {
  readonly #cluster: ClusterUnderTest;
  #next = 2_000_000;

  constructor(cluster: ClusterUnderTest) {
    this.#cluster = cluster;
  }

  /**
   * Starts the client's pod, on `node` if given, and cordons its node. Otherwise all members would
   * be rescheduled there while the other nodes are down.
   */
  async open(node?: string): Promise<void> {
    const pod = loadPod(POD, this.#cluster.namespace);
    const placed = node === undefined ? pod : { ...pod, spec: { ...pod.spec, nodeName: node } };
    await apply(placed);
    const wait = ['--for=condition=Ready', `pod/${POD}`, '--timeout=300s'];
    await this.#cluster.kubectl('wait', ...wait);
    await kubectl('cordon', await this.node());
  }

  /** Recreates the pod on `node` with an empty journal. */
  async move(node: string): Promise<void> {
    await this.close();
    await this.open(node);
  }

  async close(): Promise<void> {
    await kubectl('uncordon', await this.node());
    await this.#cluster.kubectl('delete', 'pod', POD, '--wait=true');
  }

  /** Returns the node of the client's pod. */
  node(): Promise<string> {
    return this.#cluster.kubectl('get', 'pod', POD, '-o=jsonpath={.spec.nodeName}');
  }

  /** Writes once with a new client. Returns the error output, which is empty on success. */
  async write(): Promise<string> {
    const output = await this.#sh(
      'atomic exchange 1 1 --conf="$1" --timeout-ms=10000 2>&1 >/dev/null || true',
    );
    return output;
  }

  /** Reads a counter with a new client. */
  read(id: string): Promise<string> {
    return this.#sh(`atomic get ${id} --conf="$1" --timeout-ms=60000`);
  }

  /** Starts writing in the background until `end()`; resolves once some writes are acknowledged. */
  async begin(): Promise<void> {
    const first = String(this.#next);
    this.#next += 1_000_000;
    await this.#sh(`: >${ACKNOWLEDGED}`);
    const script = `node --input-type=module -e "$0" "$1" ${first}`;
    await this.#sh(`(${script} >/dev/null 2>/tmp/journal.errors </dev/null &) ; true`, WRITER);
    await this.#cluster.eventually('writes are acknowledged', async () => {
      return (await this.acknowledged()).length > 20;
    });
  }

  async end(): Promise<void> {
    await this.#sh(`kill -INT $(cat ${PID_FILE}) || true`);
  }

  async acknowledged(): Promise<readonly Written[]> {
    return parse(await this.#sh(`cat ${ACKNOWLEDGED}`));
  }

  /** Returns the acknowledged writes that the cluster no longer has. */
  async lost(): Promise<readonly Written[]> {
    return parse(await this.#sh(`node --input-type=module -e "$0" "$1"`, READER));
  }

  /** Runs a shell script in the pod, with `program` as `$0` and the servers' address as `$1`. */
  #sh(script: string, program = ''): Promise<string> {
    const { name, namespace } = this.#cluster;
    const servers = `${name}.${namespace}.svc:8100`;
    return this.#cluster.kubectl('exec', POD, '--', 'sh', '-c', script, program, servers);
  }
}

function parse(text: string): readonly Written[] {
  return text
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => {
      const [id = '', time = ''] = line.split(' ');
      return { id, at: new Date(time) };
    });
}
