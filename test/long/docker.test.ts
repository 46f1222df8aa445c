// Builds the image and follows the documents on a real Docker engine. The machine's own engine needs
// the documents' ports to be free. The tests of the Compose file depend on their order.
import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { randomUUID } from 'node:crypto';
import { cpSync, globSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { parse } from 'yaml';
import { packageVersion } from '../../common/process/version.ts';
import { temporaryFolder } from '../../scripts/deploy/temporary-folder.ts';
import { buildImageFiles, IMAGE_FILES_FOLDER } from '../../scripts/image-files.ts';
import { run } from '../../scripts/local-kubernetes/command.ts';
import { findPrograms } from '../../scripts/local-kubernetes/programs.ts';
import { OTHER_PROCESSES, until } from '../../scripts/until.ts';
import { openEngine, type Engine } from '../support/docker/engine.ts';
import { codeBlock, readmeBlock } from '../support/documents/readme-commands.ts';
import { leasePort } from '../support/network/port-lease.ts';
import { programFile } from '../support/processes/programs.ts';

const GUIDE = 'docs/start/local.md';
const TESTING = 'docs/guides/testing.md';
const BUILD_TIMEOUT_MS = 1_800_000;
const NOT_SOURCES = new Set(['node_modules', 'dist', '.git', '.cache']);
const TOKEN = randomUUID();
const CREDENTIAL = `//registry.example/:_authToken=${TOKEN}`;
const ADD = 'atomic add page-views --timeout-ms=60000';
const UNREACHABLE = 'published ports cannot reach this server';

/** Starts the name of everything that the tests create, so that they spare the user's own. */
const NAME = `test-${randomUUID().slice(0, 8)}`;
const IMAGE = `${NAME}-image`;

const resources = new AsyncDisposableStack();
const clone = resources.use(temporaryFolder()).path;
let engine: Engine;

/** Runs commands in a copy of the sources. `atomic` is the command on the machine. */
async function shell(commands: string): Promise<string> {
  const atomic = `atomic() { ${process.execPath} ${resolve(programFile('server/cli/main.ts'))} "$@"; }`;
  const env = { COMPOSE_FILE: 'deploy/compose.yaml', COMPOSE_PROJECT_NAME: NAME };
  return (await engine.shell(`${atomic}\n${commands}`, { cwd: clone, env })).trim();
}

/** Runs the commands of a document with the names of these tests. */
function follow(commands: string): Promise<string> {
  return shell(
    commands.replaceAll(/(?<= )atomicraft(?= )/g, IMAGE).replaceAll('counters', `${NAME}-counters`),
  );
}

/** Starts a container, and resolves with its ID. */
function start(options: string, command = 'server --dev'): Promise<string> {
  return shell(`docker run -d --name ${NAME}-${randomUUID()} ${options} ${IMAGE} ${command}`);
}

/** Waits until a container has printed `text` or has exited, and resolves with its output. */
async function untilPrinted(container: string, text: string): Promise<string> {
  const logs = () => shell(`docker logs ${container} 2>&1`);
  const isDone = async () =>
    (await inspect(container, '.State.Running')) === false || (await logs()).includes(text);
  await until(isDone, `"${text}" is printed`, OTHER_PROCESSES);
  const output = await logs();
  expect(output).toContain(text);
  return output;
}

async function startServing(options: string, command?: string): Promise<string> {
  const container = await start(options, command);
  await untilPrinted(container, '"serving"');
  return container;
}

async function inspect(object: string, field: string): Promise<unknown> {
  return JSON.parse(await shell(`docker inspect --format '{{json ${field}}}' ${object}`));
}

async function untilHealthy(container: string): Promise<void> {
  const isHealthy = async () => (await inspect(container, '.State.Health.Status')) === 'healthy';
  await until(isHealthy, `${container} is healthy`, OTHER_PROCESSES);
}

function incrOverRedis(port: number): Promise<string> {
  return shell(
    `exec 3<>/dev/tcp/127.0.0.1/${port}; printf 'INCR page-views\\r\\n' >&3; head -1 <&3`,
  );
}

function httpStatus(port: number, path: string): Promise<string> {
  return shell(
    `node -e "fetch('http://127.0.0.1:${port}${path}').then((r) => console.log('%s', r.status))"`,
  );
}

async function removeContainersAndVolumes(): Promise<void> {
  await shell(`docker ps -aq --filter name=${NAME} | xargs -r docker rm --force
    docker volume ls -q --filter name=${NAME} | xargs -r docker volume rm`);
}

function copySources(): void {
  cpSync('.', clone, { recursive: true, filter: (path) => !NOT_SOURCES.has(basename(path)) });
  for (const file of ['.npmrc', 'client/.npmrc', 'server/library/.npmrc', 'server/.env', 'token']) {
    writeFileSync(join(clone, file), CREDENTIAL);
  }
  if (engine.nodeImage === undefined) return;
  const dockerfile = readFileSync('deploy/Dockerfile', 'utf8');
  const changed = dockerfile.replace(/(?<=^ARG NODE_IMAGE=).*/m, engine.nodeImage);
  writeFileSync(join(clone, 'deploy/Dockerfile'), changed);
}

/** Like the job that signs a release, this has no sources, so the build stage would fail. */
async function buildFromPrebuiltFiles(): Promise<void> {
  using context = temporaryFolder();
  await buildImageFiles();
  await run('cp', ['--archive', '--parents', IMAGE_FILES_FOLDER, '.dockerignore', context.path]);
  await shell(
    `docker build -f deploy/Dockerfile --target prebuilt -t ${NAME}-prebuilt ${context.path}`,
  );
}

beforeAll(async () => {
  engine = await openEngine(resources);
  resources.defer(async () => {
    await removeContainersAndVolumes();
    await shell(`docker network ls -q --filter name=${NAME} | xargs -r docker network rm
      docker images --format '{{.Repository}}' '${NAME}-*' | xargs -r docker rmi`);
  });
  copySources();
  // A secret is not part of the cache key, so the later builds reuse this stage.
  await shell(
    `docker build -f deploy/Dockerfile --no-cache --secret id=npmrc,src=token --target build -t ${NAME}-build .`,
  );
  await follow(readmeBlock('docker build'));
  await buildFromPrebuiltFiles();
}, BUILD_TIMEOUT_MS);

afterAll(() => resources.disposeAsync());

describe.each([
  ['the sources', IMAGE],
  ['prebuilt files', `${NAME}-prebuilt`],
])('the image built from %s', (_name, image) => {
  it.each(['server', 'client', 'operator'])('runs the %s', async (program) => {
    expect(await shell(`docker run --rm ${image} ${program} --version`)).toBe(packageVersion());
  });

  it.each(['65532:65532', '1000730000:0', '1000'])(
    'lets %s write to the empty /data, but not to the programs',
    async (user) => {
      const sh = (script: string) =>
        shell(`docker run --rm --user ${user} --entrypoint sh ${image} -c '${script}'`);
      expect(await sh('echo >/data/file && ls -A /data')).toBe('file');
      for (const file of ['/file', '/app/file', '/app/deploy/entrypoint.mjs', '/usr/bin/file']) {
        await expect(sh(`echo >${file}`)).rejects.toThrow('Permission denied');
      }
    },
  );

  it('declares its ports and no volume', async () => {
    const ports = { '6379/tcp': {}, '8300/tcp': {}, '8400/tcp': {} };
    expect(await inspect(image, '.Config.ExposedPorts')).toEqual(ports);
    expect(await inspect(image, '(index .Config "Volumes")')).toBeNull();
  });
});

describe('the build', () => {
  it('gives both targets the same programs and settings', async () => {
    const describeImage = async (image: string) => ({
      files: await shell(
        `docker run --rm --entrypoint find ${image} /app -type f -exec sha256sum {} + | sort`,
      ),
      config: await inspect(image, '.Config'),
    });
    expect(await describeImage(IMAGE)).toEqual(await describeImage(`${NAME}-prebuilt`));
  });

  it('installs no development tools except the bundler', async () => {
    const installed = (await shell(`docker run --rm ${NAME}-build ls node_modules`)).split('\n');
    const tools = /^(esbuild|jest|typescript|binaryen)$/;
    expect(installed.filter((name) => tools.test(name))).toEqual(['esbuild']);
  });

  it('leaves no credential from the secret or the context in any layer', async () => {
    using layers = temporaryFolder();
    await shell(`docker save ${NAME}-build ${IMAGE} | tar -x -C ${layers.path}`);
    const count = (text: string) =>
      shell(`find ${layers.path} -type f -exec zcat -f {} + | { grep -acF ${text} || true; }`);
    expect(await count('ATOMIC_IN_IMAGE')).not.toBe('0');
    expect(await count(TOKEN)).toBe('0');
  });
});

it('builds a release, and pushes its image to a registry', async () => {
  using folder = temporaryFolder();
  const address = `127.0.0.1:${leasePort()}`;
  const [build = '', ...docker] = codeBlock('--target prebuilt')
    .replaceAll('registry.example.com', address)
    .split('\n');
  const PATH = `${await findPrograms(['helm'], console.log)}:${process.env['PATH'] ?? ''}`;
  await run('scripts/install-packages.sh', ['docker-registry']);
  await run('bash', ['-ec', build], { cwd: clone, env: { PATH } });

  // The registry must be in the engine's network.
  const storage = { filesystem: { rootdirectory: folder.path } };
  const settings = join(folder.path, 'registry.yaml');
  writeFileSync(settings, JSON.stringify({ version: 0.1, storage, http: { addr: address } }));
  const output = await shell(`docker-registry serve ${settings} &>/dev/null &
    trap "kill $!" EXIT
    ${docker.join('\n')}
    image=$(grep -om1 '${address}/[a-z/]*:[0-9.]*' dist/release/operator.yaml)
    docker rmi $image; docker run --rm $image server --version; docker rmi $image >&2`);
  expect(output.split('\n').at(-1)).toBe(packageVersion());
});

describe('one container', () => {
  afterEach(removeContainersAndVolumes);

  it('follows the guide, and keeps its data for the next', async () => {
    expect(await follow(codeBlock('docker run', GUIDE))).toMatch(/\n1$/);
    expect(await shell(`${ADD} --url atomicraft://127.0.0.1:8300`)).toBe('2');
    expect(await incrOverRedis(6379)).toBe(':3');
    expect(await httpStatus(8400, '/')).toBe('200');
    await untilPrinted(`${NAME}-counters`, 'no TLS and no users');
    await follow('docker stop counters');
    expect(await inspect(`${NAME}-counters`, '.State.ExitCode')).toBe(0);

    const next = await startServing(`-v ${NAME}-counters:/data`);
    expect(await shell(`docker exec ${next} ${ADD}`)).toBe('4');
  });

  it('is documented with ports on 127.0.0.1 only', () => {
    const text = globSync(['README.md', 'docs/**/*.md', 'deploy/entrypoint.mjs'])
      .map((file) => readFileSync(file, 'utf8'))
      .join('\n');
    const published = text.match(/(?<= -p )\S+:\d+\b/g) ?? [];
    expect(published).not.toEqual([]);
    expect(published.filter((port) => !port.startsWith('127.0.0.1:'))).toEqual([]);
  });

  it('serves another container by its name', async () => {
    await shell(`docker network create ${NAME}`);
    await startServing(`--network ${NAME} --network-alias counters`);
    const caller = `docker run --rm --network ${NAME} ${IMAGE} client`;
    expect(await shell(`${caller} add n --url atomicraft://counters:8300`)).toBe('1');
  });

  it.each([
    ['a tmpfs', '--tmpfs /data'],
    ['a tmpfs, as another user', '--tmpfs /data --read-only --user 1000'],
    ['a new volume, as a user of the base image', `--user 1000 -v ${NAME}:/data`],
    ['a new volume, as an unknown user and group', `--user 1234:1234 -v ${NAME}:/data`],
    ['a folder', '--user "$(id -u)" -v "$(mktemp -d "$PWD/data.XXXX"):/data"'],
  ])('keeps its data in %s', async (_name, options) => {
    expect(await shell(`docker exec ${await startServing(options)} ${ADD}`)).toBe('1');
  });

  it('explains the image, and starts no server without a command', async () => {
    expect(await shell(`docker run --rm ${IMAGE} --help`)).toContain('server --dev');
    for (const options of ['', '-e ATOMIC_DEV=false', '-e ATOMIC_DEV=']) {
      await expect(shell(`docker run --rm ${options} ${IMAGE}`)).rejects.toThrow('exit 64');
    }
  });

  it('warns that a server without flags is unreachable, and --dev rejects its volume', async () => {
    const plain = await start(`-v ${NAME}:/data -p 127.0.0.1:8300:8100`, 'server');
    await untilPrinted(plain, UNREACHABLE);
    await expect(httpStatus(8300, '/')).rejects.toThrow(/ECONNRESET|UND_ERR_SOCKET/);
    await shell(`docker stop ${plain}`);
    expect(await shell(`docker wait ${await start(`-v ${NAME}:/data`)}`)).toBe('78');
  });

  it('does not warn about a server that published ports reach', async () => {
    const container = await startServing('');
    await shell(`docker exec ${container} ${ADD}`);
    expect(await untilPrinted(container, 'no TLS and no users')).not.toContain(UNREACHABLE);
  });

  it('prefers a command to ATOMIC_DEV, and says so', async () => {
    const output = await untilPrinted(await start('-e ATOMIC_DEV=true', 'server'), UNREACHABLE);
    expect(output).toContain('ignoring ATOMIC_DEV');
    expect(output).not.toContain('no TLS and no users');
  });

  it.each(['ATOMIC_AUTH_SECRET_FILE', 'ATOMIC_TLS_PATH'])(
    'rejects ATOMIC_DEV with %s',
    async (name) => {
      const container = await start(`-e ATOMIC_DEV=true -e ${name}=/secret`, '');
      await untilPrinted(container, `unset ATOMIC_DEV or ${name}`);
      expect(await shell(`docker wait ${container}`)).toBe('64');
    },
  );

  it('shows one member in its status', async () => {
    const container = await startServing('');
    await shell(`docker exec ${container} ${ADD}`);
    const status = await shell(`docker exec ${container} atomic status`);
    expect(status).toContain('127.0.0.1:8300');
    expect(status).not.toMatch(/:830[12]|unreachable/i);
  });
});

describe('two development servers, which advertise the same address', () => {
  afterEach(removeContainersAndVolumes);

  async function startOn(port: number): Promise<string> {
    const container = await startServing(`-p 127.0.0.1:${port}:8300`);
    await shell(`docker exec ${container} ${ADD}`);
    return container;
  }

  it('makes only the named one read-only', async () => {
    const [other, named] = [await startOn(8300), await startOn(18_300)];
    await shell(
      'atomic admin readonly --url atomicraft://127.0.0.1:18300 --peer 127.0.0.1:8300 --mode on',
    );
    expect(await shell(`docker exec ${other} ${ADD}`)).toBe('2');
    await expect(shell(`docker exec ${named} atomic add page-views`)).rejects.toThrow(
      /read-?only/i,
    );
  });

  it('counts in neither if both are on the default ports, and names both', async () => {
    const containers = [await startOn(8300), await startOn(8301)];
    await expect(shell(ADD)).rejects.toThrow(/:8300[^]*:8301|:8301[^]*:8300/);
    for (const container of containers) {
      expect(await shell(`docker exec ${container} atomic get page-views`)).toBe('1');
    }
  });
});

describe(TESTING, () => {
  afterEach(removeContainersAndVolumes);

  it('passes the tests that use Testcontainers', async () => {
    using project = temporaryFolder();
    const packages = ['testcontainers@12.2.2', 'ioredis@6.2.0'];
    await run('npm', ['install', `--prefix=${project.path}`, '--ignore-scripts', ...packages]);
    const example = codeBlock('GenericContainer').replace("'atomicraft'", `'${IMAGE}'`);
    writeFileSync(join(project.path, 'views.test.mjs'), example);
    // Ryuk, which removes forgotten containers, is an image from a registry.
    const output = await shell(`cd ${project.path}
      TESTCONTAINERS_RYUK_DISABLED=true node --test --test-reporter=tap`);
    expect(output).toContain('# pass 2');
  });

  it('serves a job as a CI service, which has no command', async () => {
    type Service = { env: Record<string, string>; ports: string[]; options: string };
    const job = parse(codeBlock('services:')) as { services: { counters: Service } };
    const { env, ports, options } = job.services.counters;
    const variables = Object.entries(env).map(([name, value]) => `-e ${name}=${value}`);
    const flags = [...variables, ...ports.map((port) => `-p ${port}`), options];
    await untilHealthy(await start(flags.join(' '), ''));
    expect(await incrOverRedis(6379)).toBe(':1');
    expect(await shell(`${ADD} --url atomicraft://127.0.0.1:8300`)).toBe('2');
  });
});

describe('deploy/compose.yaml', () => {
  const MEMBERS = [0, 1, 2];
  const container = (service: string) => `${NAME}-${service}-1`;
  const add = (service: string) => shell(`docker compose exec ${service} ${ADD}`);
  const readiness = (member: number) => httpStatus(8400 + member, '/readyz');

  async function untilAllHealthy(): Promise<void> {
    for (const member of MEMBERS) await untilHealthy(container(`atomic-${member}`));
  }

  async function downAndUpWithout(...members: readonly number[]): Promise<void> {
    const volumes = members.map((member) => `${NAME}_data-${member}`).join(' ');
    await shell(`docker compose down; docker volume rm ${volumes}; docker compose up -d`);
  }

  it('creates a group, with its ports on 127.0.0.1 only', async () => {
    expect(await follow(codeBlock('compose up'))).toMatch(/^1\n[^]*Healthy/m);
    await untilPrinted(container('bootstrap'), 'created the group');
    const ports = await shell(`docker compose ps -q | xargs -n 1 docker port`);
    expect(new Set(ports.match(/(?<=-> ).*(?=:)/g))).toEqual(new Set(['127.0.0.1']));
  });

  it('keeps its counts after down and up, also with the image that is already built', async () => {
    await shell(`docker compose down; ATOMICRAFT_IMAGE=${IMAGE} docker compose up --wait`);
    expect(await inspect(container('atomic-0'), '.Config.Image')).toBe(IMAGE);
    await untilPrinted(container('bootstrap'), 'the group already exists');
    expect(await add('bootstrap')).toBe('2');
  });

  it('serves the machine on the ports of every member, and continues without one', async () => {
    expect(await shell(`${ADD} --url atomicraft://127.0.0.1:8301`)).toBe('3');
    expect(await incrOverRedis(6381)).toBe(':4');
    await shell('docker compose stop atomic-0');
    expect(await add('atomic-1')).toBe('5');
  });

  it('names a member that loses its volume while the others run, which then rejoins', async () => {
    await shell(`docker compose rm --force atomic-0; docker volume rm ${NAME}_data-0
      docker compose up -d atomic-0`);
    await untilPrinted(container('atomic-0'), '"serving"');
    const status = await follow(`${codeBlock('atomic-2 atomic status').trim()} || true`);
    expect(status.match(/^atomic-\d(?=.*remove_peer and then add_peer)/gm)).toEqual(['atomic-0']);
    await follow(codeBlock('remove_peer --peer=atomic-0'));
    await untilAllHealthy();
    expect(await add('atomic-0')).toBe('6');
  });

  it('keeps serving if it starts without the volume of the first member', async () => {
    await downAndUpWithout(0);
    await untilPrinted(container('bootstrap'), 'remove_peer and then add_peer');
    expect(await shell(`docker wait ${container('bootstrap')}`)).not.toBe('0');
    expect(await add('atomic-1')).toBe('7');
    expect(await readiness(0)).toBe('503');
    await follow(codeBlock('remove_peer --peer=atomic-0'));
    await untilAllHealthy();
    expect(await add('atomic-0')).toBe('8');
  });

  it('creates no second group after the loss of two volumes, and recovers from the survivor', async () => {
    // As the leader, the survivor has every write.
    await shell('docker compose exec atomic-2 atomic admin transfer_leader --peer=atomic-2:8300');
    await downAndUpWithout(0, 1);
    await untilPrinted(container('bootstrap'), 'the majority is lost');
    expect(await Promise.all(MEMBERS.map(readiness))).toEqual(['503', '503', '503']);
    await follow(codeBlock('reset_peers --peer=atomic-2'));
    await untilAllHealthy();
    expect(await add('atomic-0')).toBe('9');
  });

  it('deletes the counters with the volumes', async () => {
    await shell('docker compose down --volumes; docker compose up --wait');
    expect(await add('atomic-0')).toBe('1');
  });
});
