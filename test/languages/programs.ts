// Builds the programs in examples/ with the commands that their documentation gives.
import { execFile } from 'node:child_process';
import { cpSync, globSync, rmSync } from 'node:fs';
import { delimiter, join, resolve } from 'node:path';
import { promisify } from 'node:util';

export const run = promisify(execFile);

/** A copy of the sources, so that the generated stubs stay out of the working tree. */
const FOLDER = resolve('.cache/languages');

/** An executable and its first arguments. */
export type Command = readonly [string, ...string[]];

/** The example and the load generator of one language. */
export type Programs = { readonly example: Command; readonly load: Command };

let go: Promise<Programs> | undefined;
let python: Promise<Programs> | undefined;
let goRedis: Promise<string> | undefined;
let django: Promise<string> | undefined;

/** Builds the Go programs as static executables, once per process. */
export function goPrograms(): Promise<Programs> {
  return (go ??= buildGo());
}

/** Installs the pinned Python packages and generates the stubs, once per process. */
export function pythonPrograms(): Promise<Programs> {
  return (python ??= buildPython());
}

/** Builds the driver of go-redis, once per process, and returns its path. */
export function goRedisDriver(): Promise<string> {
  return (goRedis ??= buildGoRedis());
}

/** Returns a Python interpreter with the packages of examples/django, which include redis-py. */
export function djangoInterpreter(): Promise<string> {
  return (django ??= installPackages('django-venv', ['-r', 'examples/django/requirements.txt']));
}

async function buildGoRedis(): Promise<string> {
  const program = join(FOLDER, 'go-redis');
  const env = { ...process.env, CGO_ENABLED: '0' };
  const cwd = 'test/languages/redis/go-redis';
  await run('go', ['build', '-trimpath', '-buildvcs=false', '-o', program, '.'], { cwd, env });
  return program;
}

/** Installs Python packages in the virtual environment `name` and returns its interpreter. */
async function installPackages(name: string, packages: readonly string[]): Promise<string> {
  const interpreter = join(FOLDER, name, 'bin/python');
  await run('python3', ['-m', 'venv', join(FOLDER, name)]);
  await run(interpreter, ['-m', 'pip', 'install', '--quiet', ...packages]);
  return interpreter;
}

async function buildGo(): Promise<Programs> {
  const cwd = copyExample('go');
  const PATH = [resolve('node_modules/.bin'), process.env['PATH']].join(delimiter);
  const options = { cwd, env: { ...process.env, PATH, CGO_ENABLED: '0' } };
  await run('go', ['generate', './...'], options);
  await run('go', ['build', '-trimpath', '-o', 'bin/', '.', './load'], options);
  return { example: [join(cwd, 'bin/go')], load: [join(cwd, 'bin/load')] };
}

async function buildPython(): Promise<Programs> {
  const cwd = copyExample('python');
  const packages = ['-r', join(cwd, 'requirements.txt'), 'grpcio-reflection==1.86.0'];
  const interpreter = await installPackages('venv', packages);
  const protoc = ['-m', 'grpc_tools.protoc', '-I', '../../proto'];
  const outputs = ['--python_out=.', '--grpc_python_out=.'];
  await run(interpreter, [...protoc, ...outputs, 'atomic/v1/atomic.proto'], { cwd });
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
