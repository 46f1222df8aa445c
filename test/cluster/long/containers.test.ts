// Follows docs/start/containers.md with runc. It needs no Kubernetes. The tests depend on their order.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { buildImageFiles } from '../../../scripts/image-files.ts';
import { run } from '../../../scripts/local-kubernetes/command.ts';
import { installCondaPackages } from '../../../scripts/local-kubernetes/conda.ts';
import { CLUSTER_FOLDER } from '../../../scripts/local-kubernetes/paths.ts';
import { OTHER_PROCESSES, until } from '../../../scripts/until.ts';
import { codeBlock } from '../../support/documents/readme-commands.ts';
import { ContainerHost, type Container, type ContainerSpec } from '../support/container-host.ts';
import { buildDockerfile } from '../support/dockerfile-image.ts';

type Service = Omit<ContainerSpec, 'name'> & {
  readonly healthcheck?: { readonly test: readonly string[] };
  readonly ports?: readonly { readonly host_ip?: string }[];
};

const GUIDE = 'docs/start/containers.md';
const MEMBERS = ['atomic-0', 'atomic-1', 'atomic-2'];
const ADD = ['atomic', 'add', 'page-views', '--timeout-ms=60000'];

const resources = new AsyncDisposableStack();
let host: ContainerHost;

beforeAll(async () => {
  await buildImageFiles();
  const image = resources.use(await buildDockerfile({ target: 'prebuilt' }));
  host = resources.use(await ContainerHost.open(image));
});

afterAll(() => resources.disposeAsync());

async function untilPrinted(container: Container, text: string): Promise<void> {
  await Promise.race([
    container.exited,
    until(() => container.output().includes(text), `"${text}" is printed`, OTHER_PROCESSES),
  ]);
  expect(container.output()).toContain(text);
}

describe('one container', () => {
  const server = (name: string, source: string, ...flags: readonly string[]) =>
    host.start({ name, command: ['server', ...flags], volumes: [{ source, target: '/data' }] });

  it('explains the image', async () => {
    const container = await host.start({ name: 'help', command: ['--help'] });
    expect(await container.exited).toBe(0);
    expect(container.output()).toContain('server --dev');
  });

  it('starts a server without flags, whose volume --dev then rejects', async () => {
    await untilPrinted(await server('plain', 'other'), '"serving"');
    await host.down();
    expect(await (await server('dev', 'other', '--dev')).exited).toBe(78);
  });

  it('keeps the data of --dev under a new name and address, and serves all three ports', async () => {
    const first = await server('first', 'counters', '--dev');
    await untilPrinted(first, 'no TLS and no users');
    expect(await first.exec(ADD)).toBe('1\n');
    await first.signal('SIGTERM');
    expect(await first.exited).toBe(0);

    await untilPrinted(await server('second', 'counters', '--dev'), '"serving"');
    const script = `${ADD.join(' ')} --url=atomicraft://second:8300
      node -e "net.connect(6379, 'second').on('data', (reply) => { console.log(String(reply)); process.exit(); }).write('INCR page-views\\r\\n')"
      node -e "fetch('http://second:8400/').then(({ status }) => console.log(status))"`;
    const caller = await host.start({ name: 'app', entrypoint: ['sh', '-ec'], command: [script] });
    await caller.exited;
    expect(caller.output().trim().split(/\s+/)).toEqual(['2', ':3', '200']);
  });

  it('is documented with ports on 127.0.0.1 only', () => {
    const text = globSync(['README.md', 'docs/**/*.md', 'deploy/entrypoint.mjs'])
      .map((file) => readFileSync(file, 'utf8'))
      .join('\n');
    const published = text.match(/(?<= -p )\S+:\d+\b/g) ?? [];
    expect(published).not.toEqual([]);
    expect(published.filter((port) => !port.startsWith('127.0.0.1:'))).toEqual([]);
  });
});

describe('deploy/compose.yaml', () => {
  const containers = new Map<string, Container>();
  let services: Readonly<Record<string, Service>>;

  beforeAll(async () => {
    const options = {
      folder: CLUSTER_FOLDER,
      alternative: 'skip this file',
      print: () => undefined,
    };
    const programs = await installCondaPackages(['docker-compose=5.5.1'], options);
    const args = ['--file=deploy/compose.yaml', 'config', '--format=json'];
    const config = await run(join(programs, 'docker-compose'), args);
    // Compose prints a literal dollar sign as it is written in the file.
    ({ services } = JSON.parse(config.replaceAll('$$', '$')) as { services: typeof services });
  });

  function container(name: string): Container {
    const found = containers.get(name);
    if (found === undefined) throw new Error(`no service ${name}`);
    return found;
  }

  async function downAndUp(...deletedVolumes: readonly string[]): Promise<void> {
    await host.down();
    for (const volume of deletedVolumes) host.deleteVolume(volume);
    for (const [name, service] of Object.entries(services)) {
      containers.set(name, await host.start({ name, ...service }));
    }
  }

  function isHealthy(name: string): Promise<boolean> {
    const [, ...check] = services[name]?.healthcheck?.test ?? [];
    return container(name)
      .exec(check)
      .then(
        () => true,
        () => false,
      );
  }

  async function untilHealthy(names: readonly string[]): Promise<void> {
    for (const name of names)
      await until(() => isHealthy(name), `${name} is healthy`, OTHER_PROCESSES);
  }

  async function followGuide(text: string): Promise<void> {
    for (const line of codeBlock(GUIDE, text).trim().split('\n')) {
      const [name = '', ...command] = line.replace('docker compose exec ', '').split(' ');
      await container(name).exec(command);
    }
    await untilHealthy(MEMBERS);
  }

  it('publishes its ports on 127.0.0.1 only', () => {
    const ports = Object.values(services).flatMap((service) => service.ports ?? []);
    expect(new Set(ports.map((port) => port.host_ip))).toEqual(new Set(['127.0.0.1']));
  });

  it('creates a group, and keeps its counts after down and up', async () => {
    await downAndUp();
    await untilPrinted(container('bootstrap'), 'created the group');
    await untilHealthy(MEMBERS);
    expect(await container('atomic-0').exec(ADD)).toBe('1\n');

    await downAndUp();
    await untilPrinted(container('bootstrap'), 'the group already exists');
    await untilHealthy(MEMBERS);
    // `up --wait` needs this container to be still running.
    expect(await container('bootstrap').exec(ADD)).toBe('2\n');
  });

  it('keeps serving without the volume of the first member, which then rejoins', async () => {
    await downAndUp('data-0');
    await untilPrinted(container('bootstrap'), 'run remove_peer and then add_peer');
    expect(await container('bootstrap').exited).toBe(255);
    expect(await container('atomic-1').exec(ADD)).toBe('3\n');
    expect(await isHealthy('atomic-0')).toBe(false);
    await followGuide('remove_peer');
    expect(await container('atomic-0').exec(ADD)).toBe('4\n');
  });

  it('creates no second group after the loss of two volumes, and recovers from the survivor', async () => {
    // As the leader, the survivor has every write.
    const survivor = container('atomic-2');
    await survivor.exec(['atomic', 'admin', 'transfer_leader', '--peer=atomic-2:8300']);
    await downAndUp('data-0', 'data-1');
    await untilPrinted(container('bootstrap'), 'the majority is lost');
    expect(await Promise.all(MEMBERS.map(isHealthy))).toEqual([false, false, false]);
    await followGuide('reset_peers');
    expect(await container('atomic-0').exec(ADD)).toBe('5\n');
  });
});
