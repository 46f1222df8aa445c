// Runs an image with runc, in place of a Docker engine: each container has its own network
// namespace on one bridge, and a new volume takes the owner and mode of the image's folder.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { run, succeeds } from '../../../scripts/local-kubernetes/command.ts';
import type { BuiltImage } from './dockerfile-image.ts';

export type ContainerSpec = {
  /** The host name, which the other containers resolve. */
  readonly name: string;
  readonly entrypoint?: readonly string[] | null;
  readonly command: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
  readonly volumes?: readonly { readonly source: string; readonly target: string }[];
};

export type Container = {
  readonly output: () => string;
  /** Resolves with the exit code. */
  readonly exited: Promise<number | null>;
  /** Resolves with the standard output. Rejects if the command fails. */
  readonly exec: (command: readonly string[]) => Promise<string>;
  readonly signal: (name: NodeJS.Signals) => Promise<unknown>;
};

type RuntimeSpec = {
  readonly process: object;
  readonly mounts: readonly object[];
  readonly linux: { readonly namespaces: readonly { readonly type: string }[] };
};

const ip = (line: string): Promise<string> => run('ip', line.split(' '));

export class ContainerHost implements AsyncDisposable {
  readonly #image: BuiltImage;
  readonly #folder = mkdtempSync(join(tmpdir(), 'atomicraft-containers-'));
  /** The network namespace of the bridge. */
  readonly #network = basename(this.#folder);
  readonly #hostsFile = join(this.#folder, 'hosts');
  #running = new AsyncDisposableStack();
  #started = 0;

  private constructor(image: BuiltImage) {
    this.#image = image;
  }

  static async open(image: BuiltImage): Promise<ContainerHost> {
    await run('scripts/install-packages.sh', ['runc', 'iproute2=ip']);
    const host = new ContainerHost(image);
    await ip(`netns add ${host.#network}`);
    await ip(`-n ${host.#network} link add name hub up type bridge`);
    return host;
  }

  /** Starts a container, with an address that no earlier container had. */
  async start(spec: ContainerSpec): Promise<Container> {
    const number = ++this.#started;
    const id = `${this.#network}-${number}`;
    await this.#connect(id, number, spec.name);
    const bundle = await this.#writeBundle(id, spec);
    const child = spawn('runc', ['run', `--bundle=${bundle}`, id], { stdio: 'pipe' });
    let output = '';
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (chunk: Buffer) => (output += chunk.toString()));
    }
    const exited = once(child, 'close').then(() => child.exitCode);
    this.#running.defer(async () => {
      await succeeds('runc', ['delete', '--force', id]);
      await exited;
    });
    return {
      output: () => output,
      exited,
      exec: (command) => run('runc', ['exec', id, ...command]),
      signal: (name) => run('runc', ['kill', id, name]),
    };
  }

  /** Kills and removes all containers, and keeps the volumes. */
  async down(): Promise<void> {
    await this.#running.disposeAsync();
    this.#running = new AsyncDisposableStack();
    writeFileSync(this.#hostsFile, '');
  }

  deleteVolume(name: string): void {
    rmSync(join(this.#folder, name), { recursive: true });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.down();
    await ip(`netns delete ${this.#network}`);
    rmSync(this.#folder, { recursive: true });
  }

  async #connect(id: string, number: number, name: string): Promise<void> {
    const address = `10.213.0.${number}`;
    await ip(`netns add ${id}`);
    this.#running.defer(async () => {
      await ip(`netns delete ${id}`);
    });
    await ip(
      `-n ${this.#network} link add v${number} up master hub type veth peer eth0 netns ${id}`,
    );
    await ip(`-n ${id} address add ${address}/24 dev eth0`);
    for (const device of ['lo', 'eth0']) await ip(`-n ${id} link set ${device} up`);
    appendFileSync(this.#hostsFile, `${address} ${name}\n`);
  }

  async #writeBundle(id: string, spec: ContainerSpec): Promise<string> {
    const bundle = join(this.#folder, id);
    mkdirSync(bundle);
    await run('runc', ['spec', `--bundle=${bundle}`]);
    const file = join(bundle, 'config.json');
    const base = JSON.parse(readFileSync(file, 'utf8')) as RuntimeSpec;
    const namespaces = base.linux.namespaces.map(({ type }) =>
      type === 'network' ? { type, path: `/run/netns/${id}` } : { type },
    );
    const runtimeSpec = {
      ...base,
      hostname: spec.name,
      root: { path: this.#image.rootfs, readonly: true },
      process: this.#processOf(spec),
      mounts: [...base.mounts, ...(await this.#mountsOf(spec))],
      linux: { ...base.linux, namespaces },
    };
    writeFileSync(file, JSON.stringify(runtimeSpec));
    return bundle;
  }

  #processOf({ entrypoint, command, environment = {} }: ContainerSpec): object {
    const { User = '', Env = [], Entrypoint = [], WorkingDir } = this.#image.config;
    const [uid, gid] = User.split(':').map(Number);
    return {
      user: { uid, gid },
      args: [...(entrypoint ?? Entrypoint), ...command],
      env: [...Env, ...Object.entries(environment).map((entry) => entry.join('='))],
      cwd: WorkingDir,
      capabilities: {},
    };
  }

  async #mountsOf({ volumes = [] }: ContainerSpec): Promise<object[]> {
    const binds = [{ source: this.#hostsFile, destination: '/etc/hosts' }];
    for (const { source: name, target } of volumes) {
      const source = join(this.#folder, name);
      if (!existsSync(source)) await run('cp', ['-a', join(this.#image.rootfs, target), source]);
      binds.push({ source, destination: target });
    }
    return binds.map((bind) => ({ ...bind, type: 'bind', options: ['bind'] }));
  }
}
