// Builds the programs in examples/ with the commands that their documentation gives.
import { execFile } from 'node:child_process';
import { cpSync, globSync, rmSync } from 'node:fs';
import { delimiter, join, resolve } from 'node:path';
import { promisify } from 'node:util';

export const run = promisify(execFile);

/** A copy of the sources, so that the generated stubs stay out of the working tree. */
const FOLDER = resolve('.cache/languages');
const VIRTUAL_ENVIRONMENT = join(FOLDER, 'venv');

/** An executable and its first arguments. */
export type Command = readonly [string, ...string[]];

/** The example and the load generator of one language. */
export type Programs = { readonly example: Command; readonly load: Command };

let go: Promise<Programs> | undefined;
let python: Promise<Programs> | undefined;

/** Builds the Go programs as static executables, once per process. */
export function goPrograms(): Promise<Programs> {
  return (go ??= buildGo());
}

/** Installs the pinned Python packages and generates the stubs, once per process. */
export function pythonPrograms(): Promise<Programs> {
  return (python ??= buildPython());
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
  const interpreter = join(VIRTUAL_ENVIRONMENT, 'bin/python');
  await run('python3', ['-m', 'venv', VIRTUAL_ENVIRONMENT]);
  const packages = ['-r', 'requirements.txt', 'grpcio-reflection==1.86.0'];
  await run(interpreter, ['-m', 'pip', 'install', '--quiet', ...packages], { cwd });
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
