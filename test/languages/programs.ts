// Builds the programs that the tests run; those in examples/ with the commands that their
// documentation gives.
import { execFile } from 'node:child_process';
import { cpSync, globSync, mkdirSync, readFileSync, rmSync } from 'node:fs';
import { basename, delimiter, join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { packageVersion } from '../../common/process/version.ts';

export const run = promisify(execFile);

/** For builds and copies of the sources. Each worker of Jest has its own, so that files can run together. */
const FOLDER = resolve('.cache/languages', process.env['JEST_WORKER_ID'] ?? '1');

const LIMITERS = 'test/languages/limiters';

/** An executable and its first arguments. */
export type Command = readonly [string, ...string[]];

/** The example and the load generator of one language. */
export type Programs = { readonly example: Command; readonly load: Command };

/** Builds the Go programs as static executables. */
export const goPrograms = cached(buildGo);

/** Installs the Python package for the programs in examples/python. */
export const pythonPrograms = cached(buildPython);

/** Builds the scenario driver of client/go and returns its path. */
export const goClientDriver = cached(() => buildGoModule('test/languages/clients/go', 'go-driver'));

/** Builds the program that runs many clients of client/go and returns its path. */
export const goFleet = cached(() => buildGoModule('test/languages/clients/go/fleet', 'go-fleet'));

/** Builds the program that checks histories with Porcupine, with optimizations, and returns its path. */
export const porcupineProgram = cached(() =>
  buildGoModule('test/faults/porcupine', 'porcupine', { GOFLAGS: '-buildvcs=false' }),
);

/** Packs client/go and client/python as for a release, and returns the paths of the archives. */
export const clientArchives = cached(async () => {
  const version = packageVersion();
  mkdirSync(FOLDER, { recursive: true });
  await run('scripts/pack-clients.sh', [version, FOLDER]);
  // The sdist, because pip does not install a changed wheel again if its version is the same.
  const python = join(FOLDER, `atomicraft-${version}.tar.gz`);
  return { go: join(FOLDER, `atomicraft-go-${version}.tar.gz`), python };
});

/** Returns a Python interpreter with only the release archive of client/python. */
export const pythonClientInterpreter = cached(async () =>
  installPackages('client-venv', [(await clientArchives()).python]),
);

/** Returns the command of a Python client's scenario driver, from the sources in `root`. */
export function pythonDriver(python: string, client: 'blocking' | 'asyncio', root = '.'): Command {
  return [python, join(root, 'test/languages/clients/python/main.py'), client];
}

/**
 * Builds the scenario driver of an earlier release's Go package, and installs its Python package.
 * `root` has the sources of that release. Returns the paths of the driver and the interpreter.
 */
export async function releasedPackages(
  version: string,
  root: string,
): Promise<{ go: string; python: string }> {
  return {
    go: await buildGoModule(join(root, 'test/languages/clients/go'), `go-driver-${version}`),
    python: await installPackages(`client-venv-${version}`, [join(root, 'client/python')]),
  };
}

/** Returns a Python interpreter with the pinned tools that check client/python. */
export const pythonTools = cached(() =>
  installPackages('tools-venv', ['-r', 'client/python/requirements-dev.txt']),
);

/** Builds the load generator that uses stock gRPC and the service config, and returns its path. */
export const stockGoLoad = cached(() => buildGoModule('test/languages/stock-go', 'stock-go'));

/** Builds the driver of go-redis and returns its path. */
export const goRedisDriver = cached(() =>
  buildGoModule('test/languages/redis/go-redis', 'go-redis'),
);

/** Builds the program that calls go-redis over TLS and returns its path. */
export const goTlsClient = cached(() =>
  buildGoModule('test/languages/redis/go-redis/tls', 'go-tls'),
);

/** Returns a Python interpreter with the packages of examples/django, which include redis-py. */
export const djangoInterpreter = cached(() =>
  installPackages('django-venv', ['-r', 'examples/django/requirements.txt']),
);

/** Returns a Python interpreter with the packages and the tools of examples/gateway. */
export const gatewayInterpreter = cached(() =>
  installPackages(
    'gateway-venv',
    ['-r', 'requirements.txt', '-r', 'requirements-dev.txt'],
    'examples/gateway',
  ),
);

/** Returns a Python interpreter with the limiter libraries. */
export const limitersInterpreter = cached(() =>
  installPackages('limiters-venv', ['-r', `${LIMITERS}/python/requirements.txt`]),
);

/** Returns a Python interpreter with LiteLLM. */
export const litellmInterpreter = cached(() =>
  installPackages('litellm-venv', ['-r', 'test/long/litellm/requirements.txt']),
);

/** Builds the application of the Go limiters and returns its path. */
export const goLimiters = cached(() => buildGoModule(`${LIMITERS}/go`, 'go-limiters'));

/** Builds the application of redsync and returns its path. */
export const redsyncApplication = cached(() => buildGoModule('test/languages/locks/go', 'redsync'));

/** Builds examples/go-lock. */
export const goLockExample = cached(async (): Promise<Command> => [
  await buildGoModule('examples/go-lock', 'go-lock'),
]);

/** Returns the command that runs examples/python-lock. */
export const pythonLockExample = cached(async (): Promise<Command> => [
  await pythonClientInterpreter(),
  'examples/python-lock/main.py',
]);

/** Builds the program that sends our commands with go-redis, and returns its path. */
export const goRedisCommands = cached(() =>
  buildGoModule('test/languages/redis/go-redis/commands', 'go-commands'),
);

/** Builds the program that runs kstatus and Argo CD's Lua engine, and returns its path. */
export const gitopsHealth = cached(() => buildGoModule('test/long/gitops', 'gitops-health'));

/** Builds the program that applies a manifest as Flux does, and returns its path. */
export const fluxApply = cached(() => buildGoModule('test/cluster/add-ons/flux', 'flux-apply'));

/** Builds the program that runs cert-manager's controllers, and returns its path. */
export const certManagerControllers = cached(() =>
  buildGoModule('test/cluster/add-ons/cert-manager', 'cert-manager'),
);

/** Builds Envoy's rate limit service and returns its path. Its releases have no version numbers. */
export const envoyRateLimitService = cached(() =>
  installGoProgram(
    'github.com/envoyproxy/ratelimit/src/service_cmd',
    'v1.4.1-0.20260122083618-3fb702589d36',
  ),
);

/** Builds redis_exporter and returns its path. */
export const redisExporter = cached(() =>
  installGoProgram('github.com/oliver006/redis_exporter', 'v1.99.0'),
);

/** Downloads the Java libraries and returns the command that runs a source file with them. */
export const javaWithLibraries = cached(async () =>
  java(await mavenClassPath(`${LIMITERS}/java`, 'java')),
);

/** Downloads Java's Redis clients and returns the command that runs a source file with them. */
export const javaWithClients = cached(async () =>
  java(await mavenClassPath('test/languages/commands/java', 'clients')),
);

/** Builds examples/spring-lock, which compiles a class of examples/java. */
export const springLockExample = cached(async (): Promise<Command> => {
  cpSync('examples/java/src', join(FOLDER, 'examples/java/src'), { recursive: true });
  const project = copyExample('spring-lock');
  const libraries = await mavenClassPath(project, 'spring-lock', 'compile');
  return [...java(join(project, 'target/classes'), libraries), 'example.Application'];
});

/** Builds examples/java, together with the tests' driver of its class. */
export const javaPrograms = cached(async (): Promise<{ example: Command; driver: Command }> => {
  const project = copyExample('java');
  cpSync('test/languages/java/example', join(project, 'src/main/java/example'), {
    recursive: true,
  });
  const libraries = await mavenClassPath(project, 'java-example', 'compile');
  const command = java(join(project, 'target/classes'), libraries);
  return { example: [...command, 'example.Main'], driver: [...command, 'example.Driver'] };
});

/** Downloads Checkstyle and returns the command that checks folders against Google's style. */
export const javaLinter = cached(async (): Promise<Command> => [
  ...java(await mavenClassPath('test/languages/java', 'checkstyle')),
  '-Dorg.checkstyle.google.suppressionfilter.config=test/languages/java/suppressions.xml',
  'com.puppycrawl.tools.checkstyle.Main',
  '-c=/google_checks.xml',
]);

/** Returns the command that serves `script` with PHP's web server and Debian's libraries. */
export function phpServer(script: string): (redisPort: number, port: number) => Promise<Command> {
  return (redisPort, port) =>
    Promise.resolve(['env', `REDIS_PORT=${redisPort}`, 'php', '-S', `127.0.0.1:${port}`, script]);
}

/** Returns stdout and then stderr. @throws Error with both if the command fails. */
export function outputOf(
  [program, ...args]: Command,
  cwd: string,
  env: NodeJS.ProcessEnv = {},
): Promise<string> {
  return new Promise((succeed, fail) => {
    execFile(program, args, { cwd, env: { ...process.env, ...env } }, (error, stdout, stderr) => {
      if (error === null) succeed(stdout + stderr);
      else fail(new Error(`${error.message}\n${stdout}`));
    });
  });
}

/** Returns a function that calls `build` once per process. */
export function cached<T>(build: () => Promise<T>): () => Promise<T> {
  let result: Promise<T> | undefined;
  return () => (result ??= build());
}

/**
 * With the same flags, all builds share their compiled packages. The programs run
 * for seconds, so optimizations and debugging information would only slow down their builds.
 */
export const GO = {
  CGO_ENABLED: '0',
  GOFLAGS: "-trimpath -buildvcs=false '-gcflags=all=-N -l -dwarf=false' -ldflags=-w",
};

/** Go's environment for the tests of client/go. The race detector needs a C compiler. */
export const WITH_RACE_DETECTOR = { CGO_ENABLED: '1', GOFLAGS: '-race' };

async function buildGoModule(
  cwd: string,
  name: string,
  settings: NodeJS.ProcessEnv = {},
): Promise<string> {
  const program = join(FOLDER, name);
  const env = { ...process.env, ...GO, ...settings };
  await run('go', ['build', '-o', program, '.'], { cwd, env });
  return program;
}

/** Builds a public program with the dependency versions that its own module pins. */
async function installGoProgram(path: string, version: string): Promise<string> {
  const env = { ...process.env, ...GO, GOBIN: FOLDER };
  await run('go', ['install', `${path}@${version}`], { env });
  return join(FOLDER, basename(path));
}

/** Runs the goals of a Maven project, and returns the class path of its dependencies. */
async function mavenClassPath(project: string, name: string, ...goals: string[]): Promise<string> {
  const file = join(FOLDER, `${name}-class-path`);
  const listing = ['dependency:build-classpath', `-Dmdep.outputFile=${file}`];
  await run('mvn', ['--batch-mode', '--quiet', ...goals, ...listing], { cwd: project });
  return readFileSync(file, 'utf8');
}

function java(...classPath: string[]): Command {
  // These programs run for seconds, so optimizing them would cost more than it saves.
  const flags = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC'];
  return ['java', ...flags, '--class-path', classPath.join(delimiter)];
}

/** Installs Python packages in the virtual environment `name` and returns its interpreter. */
async function installPackages(
  name: string,
  packages: readonly string[],
  cwd = '.',
): Promise<string> {
  const interpreter = join(FOLDER, name, 'bin/python');
  // Installing pip into each environment would take longer than most of their packages.
  await run('python3', ['-m', 'venv', '--without-pip', join(FOLDER, name)]);
  const pip = ['-m', 'pip', '--python', interpreter];
  await run('python3', [...pip, 'install', '--quiet', '--no-compile', ...packages], { cwd });
  return interpreter;
}

async function buildGo(): Promise<Programs> {
  const example = await buildGoModule('examples/go', 'go-example');
  return { example: [example], load: [await buildGoModule('examples/go/load', 'go-load')] };
}

async function buildPython(): Promise<Programs> {
  const packages = [(await clientArchives()).python, 'grpcio-reflection==1.86.1'];
  const interpreter = await installPackages('venv', packages);
  const cwd = resolve('examples/python');
  return {
    example: [interpreter, join(cwd, 'main.py')],
    load: [interpreter, join(cwd, 'load.py')],
  };
}

function copyExample(language: string): string {
  for (const file of globSync(['proto/**/*.proto', 'proto/service-config.json'])) {
    cpSync(file, join(FOLDER, file));
  }
  const copy = join(FOLDER, 'examples', language);
  rmSync(copy, { recursive: true, force: true });
  cpSync(join('examples', language), copy, { recursive: true });
  return copy;
}
