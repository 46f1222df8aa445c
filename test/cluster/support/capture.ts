import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { nodeAddresses, POD_RANGE } from '../../../scripts/local-kubernetes/addresses.ts';
import { run } from '../../../scripts/local-kubernetes/command.ts';
import { inNamespace } from '../../../scripts/local-kubernetes/network.ts';
import { OTHER_PROCESSES, until } from '../../../scripts/until.ts';
import { kubectl } from './kubectl.ts';

/** The packets to and from the pods, as Latin-1 text. */
export type Capture = {
  readonly all: string;
  /** Only those of the gRPC port. */
  readonly grpc: string;
};

/** Records the pods' TCP traffic on every node of the test cluster while `during` runs. */
export async function capturePods(during: () => Promise<void>): Promise<Capture> {
  await run('scripts/install-packages.sh', ['tcpdump']);
  using files = new DisposableStack();
  const folder = files.adopt(mkdtempSync(join(tmpdir(), 'atomicraft-capture-')), (path) => {
    rmSync(path, { recursive: true, force: true });
  });
  const nodes = nodeAddresses((await kubectl('get', 'nodes', '-o=name')).split('\n').length);
  const filters = { all: `tcp and net ${POD_RANGE}`, grpc: 'tcp port 8100' };
  {
    await using recorders = new AsyncDisposableStack();
    for (const { name, namespace } of nodes) {
      for (const [kind, filter] of Object.entries(filters))
        await record(namespace, filter, join(folder, `${name}-${kind}`), recorders);
    }
    await during();
  }
  const read = (kind: keyof Capture): string =>
    nodes.map(({ name }) => readFileSync(join(folder, `${name}-${kind}`), 'latin1')).join('');
  return { all: read('all'), grpc: read('grpc') };
}

async function record(
  namespace: string,
  filter: string,
  file: string,
  recorders: AsyncDisposableStack,
): Promise<void> {
  // Debian's tcpdump would otherwise change to a user that cannot write the file.
  const tcpdump = ['tcpdump', '-i', 'any', '-Z', 'root', '-w', file, filter];
  const [program = '', ...args] = inNamespace(namespace, tcpdump);
  const child = spawn(program, args, { stdio: ['ignore', 'ignore', 'pipe'] });
  const closed = once(child, 'close');
  recorders.defer(async () => {
    child.kill('SIGTERM');
    await closed;
  });
  let log = '';
  child.stderr.on('data', (chunk: Buffer) => (log += chunk.toString()));
  const hasStarted = (): boolean => {
    if (child.exitCode !== null) throw new Error(`tcpdump has exited: ${log}`);
    return log.includes('listening on');
  };
  await until(hasStarted, 'tcpdump listens', OTHER_PROCESSES);
}
