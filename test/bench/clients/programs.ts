// Builds and starts the drivers. One driver of each language serves this tree and the baseline.
import { cpSync, mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { bundleProgram } from '../../../scripts/bundle-programs.ts';
import { run } from '../../../scripts/local-kubernetes/command.ts';
import { sourcesOf } from '../../support/releases/commit-build.ts';
import { DriverProcess } from '../systems/driver-process.ts';
import { buildGoProgram } from '../systems/go-program.ts';
import { findValkey, ValkeyServers } from '../systems/valkey-servers.ts';
import { BASELINE, type Caller } from './cells.ts';
import type { Group } from './group.ts';

const ROOT = resolve(import.meta.dirname, '../../..');
const CACHE = join(ROOT, '.cache/bench');
const DRIVERS = join(import.meta.dirname, 'drivers');

type Print = (line: string) => void;

/** Starts a driver, which its caller must dispose. */
export type Launcher = (group: Group) => DriverProcess;

/** Builds what the callers need. `running` owns Valkey, if redis-py is among them. */
export async function prepareDrivers(
  callers: ReadonlySet<Caller>,
  running: AsyncDisposableStack,
  print: Print,
): Promise<ReadonlyMap<Caller, Launcher>> {
  let interpreter: Promise<string> | undefined;
  const python = async (client: string, root: string, url?: string): Promise<Launcher> => {
    const program = await (interpreter ??= installPython());
    const env = {
      PYTHONPATH: join(root, 'client/python/src'),
      PYTHONPYCACHEPREFIX: join(CACHE, 'pycache'),
    };
    return (group) =>
      new DriverProcess(program, [join(DRIVERS, 'driver.py'), client, url ?? group.url], { env });
  };
  const go = async (root: string): Promise<Launcher> => {
    const program = await buildGoDriver(root, print);
    return ({ url }) => new DriverProcess(program, [url]);
  };
  const node = (...args: readonly string[]): DriverProcess =>
    new DriverProcess(process.execPath, [join(DRIVERS, 'node.ts'), ...args]);
  const baseline = (): Promise<string> => sourcesOf(BASELINE.commit);
  const builders: Readonly<Record<Caller, () => Launcher | Promise<Launcher>>> = {
    javascript: () => (group) => node('javascript', group.url),
    redis: () => (group) => node('redis', group.redisUrl),
    command: async () => {
      const program = resolve(await bundleProgram('atomic'));
      return ({ url }) => node('command', url, program);
    },
    go: () => go(ROOT),
    asyncio: () => python('asyncio', ROOT),
    threads: () => python('threads', ROOT),
    'old-go': async () => go(await baseline()),
    'old-asyncio': async () => python('asyncio', await baseline()),
    'old-threads': async () => python('threads', await baseline()),
    'redis-py': async () => {
      const valkey = running.use(new ValkeyServers(await findValkey(print)));
      await valkey.healthy();
      return python('redis-py', ROOT, `redis://${valkey.primaryAddress}`);
    },
  };
  const launchers = new Map<Caller, Launcher>();
  for (const caller of callers) launchers.set(caller, await builders[caller]());
  return launchers;
}

/** Builds a copy of the driver that imports the package below `root`. */
async function buildGoDriver(root: string, print: Print): Promise<string> {
  using copy = mkdtempDisposableSync(join(tmpdir(), 'go-driver-'));
  const [source, client] = [copy.path, join(root, 'client/go')];
  cpSync(join(DRIVERS, 'go'), source, { recursive: true });
  await run('go', ['mod', 'edit', `-replace=atomicraft.dev/client/go=${client}`], { cwd: source });
  const program = { name: 'go-driver', source, imports: [client], folder: CACHE };
  return await buildGoProgram(program, print);
}

/** Returns an interpreter with the dependencies of the package, but not the package. */
async function installPython(): Promise<string> {
  const folder = join(CACHE, 'python');
  const interpreter = join(folder, 'bin/python');
  await run('python3', ['-m', 'venv', '--without-pip', folder]);
  const requirements = ['-r', join(DRIVERS, 'requirements.txt')];
  await run('python3', ['-m', 'pip', '--python', interpreter, 'install', '-q', ...requirements]);
  return interpreter;
}
