// Turns the release's code blocks and example programs into runs against this version's packages.
import { cpSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { writeTlsFolder } from '../../../scripts/certificate-authority.ts';
import { FIRST_OUTPUTS } from '../../support/documents/recipes.ts';
import { issuedByOperator } from '../../support/network/issued-certificate.ts';
import { leasePort } from '../../support/network/port-lease.ts';
import { atomicShell } from '../../support/processes/atomic-shell.ts';
import type { ClusterProcess } from '../../support/processes/cluster-process.ts';
import { programFile } from '../../support/processes/programs.ts';
import type { Facility } from '../../support/requires.ts';
import {
  djangoInterpreter,
  GO,
  pythonClientInterpreter,
  run as execute,
  type Command,
} from '../programs.ts';
import { goSamples, javascriptSamples, pythonSamples, SAMPLES_OUTPUT } from '../sample-programs.ts';
import { FRAGMENTS } from './fragments.ts';
import { BLOCKS, blockWith, releasedFile, type Block } from './manual.ts';

export type Example = {
  /** `page:line`, a file of the release, or the name of several blocks. */
  readonly location: string;
  readonly facilities: readonly Facility[];
  /** Runs it with a new group of one member, and returns what it prints. */
  readonly run: (group: ClusterProcess) => Promise<string>;
  readonly output: string | RegExp;
};

const ENTRY_POINTS = {
  'atomicraft-client': resolve('client/index.ts'),
  'atomicraft/client': resolve('client/index.ts'),
  'atomicraft-client/admin': resolve('client/admin/index.ts'),
  'atomicraft/testing': './server/testing.mts',
  ioredis: resolve('node_modules/ioredis/built/index.js'),
};
/** This module requires our package. */
const GO_MODULE = 'test/languages/clients/go';
/** Includes the first compilation of the Go package. */
const HANG_GUARD_MS = 300_000;
const CLOSED_PORT = leasePort();
const HOLDS_LOCK = /^holding (\d+)\ndone \1\n$/;
const COUNTS =
  /^page views: 1\n(login allowed: true\n){2}login allowed: false\n(.* clicks: \d\n){3}$/i;

/** The documents use the ports of `npm start`, which may be running on this machine. */
function atGroup(code: string, group: ClusterProcess): string {
  return code
    .replaceAll(/127\.0\.0\.1:8300(,127\.0\.0\.1:830\d)*/g, group.conf)
    .replaceAll(/\b6379\b/g, String(group.server(0).respPort));
}

/** `atomicraft/testing` finds the server where the built package has it. */
function layOutTesting(folder: string): void {
  cpSync('server/testing.ts', join(folder, ENTRY_POINTS['atomicraft/testing']));
  mkdirSync(join(folder, 'atomic-server'));
  symlinkSync(resolve(programFile('server/main.ts')), join(folder, 'atomic-server/main.cjs'));
}

function program(
  { location, code }: Pick<Block, 'location' | 'code'>,
  { name, facilities, command }: Runtime,
  output: Example['output'],
): Example {
  const run = async (group: ClusterProcess): Promise<string> => {
    const [file, tls] = [join(group.folder, name), join(group.folder, 'tls')];
    writeTlsFolder(tls, await issuedByOperator('counters'));
    layOutTesting(group.folder);
    let text = atGroup(code, group)
      .replaceAll('CLOSED_PORT', String(CLOSED_PORT))
      .replaceAll('TLS_FOLDER', tls);
    for (const [specifier, path] of Object.entries(ENTRY_POINTS))
      text = text.replaceAll(`from '${specifier}'`, `from ${JSON.stringify(path)}`);
    writeFileSync(file, text);
    const ATOMIC_URL = `atomicraft://${group.conf}`;
    const env = { ...GO, ATOMIC_URL, WORK_MS: '50', FORCE_COLOR: '0' };
    const [executable, ...args] = await command();
    const options = { cwd: GO_MODULE, env: { ...process.env, ...env }, timeout: HANG_GUARD_MS };
    return (await execute(executable, [...args, file], options)).stdout;
  };
  return { location, facilities, run, output };
}

type Runtime = {
  readonly name: string;
  readonly facilities: readonly Facility[];
  readonly command: () => Command | Promise<Command>;
};

const NODE: Runtime = { name: 'main.mts', facilities: [], command: () => [process.execPath] };
const GO_RUN: Runtime = { name: 'main.go', facilities: ['go'], command: () => ['go', 'run'] };
const GO_TEST: Runtime = {
  name: 'example_test.go',
  facilities: ['go'],
  command: () => ['go', 'test', '-vet=off', '-count=1', '-v'],
};
const pythonWith = (interpreter: () => Promise<string>): Runtime => ({
  name: 'main.py',
  facilities: ['python3'],
  command: async () => [await interpreter()],
});
const PYTHON = pythonWith(pythonClientInterpreter);

/** The present manual may no longer have the page. */
const guideOf = (name: string): string => join('docs/guides', `${name}.md`);
const file = (location: string) => ({ location, code: releasedFile(location) });

function javascriptExamples(): Example[] {
  const programs = BLOCKS.filter(({ code }) => /^import .* from 'atomicraft/m.test(code)).map(
    (block) => {
      const lines = [...block.code.matchAll(/\/\/ prints: (.*\n)/g)].map(([, line]) => line);
      return program(block, NODE, lines.join(''));
    },
  );
  const fragments = FRAGMENTS.map((fragment) => {
    const { location, code } = blockWith(fragment.text);
    const whole = `import { connect } from 'atomicraft-client';
      await using client = connect({ timeoutMs: 60_000 });
      ${fragment.program(code)}`;
    return program({ location, code: whole }, NODE, fragment.output);
  });
  const recipes = Object.entries(FIRST_OUTPUTS).map(([name, output]) =>
    program(file(`examples/${name}/main.ts`), NODE, output),
  );
  return [...programs, ...fragments, ...recipes];
}

/** Runs commands whose errors are part of their output, as in a terminal. */
function session(location: string, script: string, output: Example['output']): Example {
  const run = (group: ClusterProcess): Promise<string> => {
    for (const name of ['report.sh', 'job.sh'])
      writeFileSync(join(group.folder, name), '#!/bin/sh\necho ran\n', { mode: 0o755 });
    const { conf } = group;
    const shell = atomicShell(group.folder, { ATOMIC_CONF: conf, CONF: conf });
    const setup = 'exec 2>&1; valkey-cli() { command valkey-cli -p 6379 "$@"; }';
    return shell('bash', '-c', atGroup(`${setup}\n${script}\ntrue`, group));
  };
  return { location, facilities: script.includes('valkey-cli') ? ['valkey'] : [], run, output };
}

/** Returns the commands of a page's console blocks that start with `prefix`, and their output. */
function transcriptOf(page: string, prefix = '$ ') {
  const lines = BLOCKS.filter((block) => block.page === page && block.code.startsWith(prefix))
    .flatMap(({ code }) => code.split(/^/m))
    .map((line) => line.replace('npm run -s atomic --', 'atomic'));
  const { commands = [], printed = [] } = Object.groupBy(lines, (line) =>
    line.startsWith('$ ') ? 'commands' : 'printed',
  );
  return { script: commands.map((line) => line.slice(2)).join(''), output: printed.join('') };
}

/** The guide starts a server of its own. */
function usersGuide(): Example {
  const page = guideOf('users');
  const { script, output } = transcriptOf(page);
  const run = (group: ClusterProcess): Promise<string> => {
    const whole = [
      `atomic-server() { exec '${process.execPath}' '${resolve(programFile('server/main.ts'))}' "$@" >log; }`,
      blockWith('>users.json').code,
      `${blockWith('--users-file=users.json').code.trimEnd()} &`,
      "trap 'kill $!; wait' EXIT",
      'until atomic admin get_leader --conf=127.0.0.1:8300 &>/dev/null; do kill -0 $!; done',
      script,
    ].join('\n');
    const home = join(group.folder, 'home');
    mkdirSync(home);
    const ports = { 8300: group.ports.at(1), 6379: group.ports.at(51) };
    const onOurPorts = Object.entries(ports).reduce(
      (text, [port, ours]) => text.replaceAll(new RegExp(`\\b${port}\\b`, 'g'), String(ours)),
      whole,
    );
    return atomicShell(home)('bash', '-ec', onOurPorts);
  };
  return { location: page, facilities: ['valkey', 'openssl'], run, output };
}

function commandExamples(): Example[] {
  const transcript = (page: string, prefix?: string): Example => {
    const { script, output } = transcriptOf(page, prefix);
    return session(page, script, output);
  };
  const block = (text: string, output: Example['output'], before = ''): Example => {
    const { location, code } = blockWith(text);
    return session(location, before + code, output);
  };
  const help = blockWith('# Count a visit.');
  const [, helpExamples = ''] = help.code.split(/Examples:|Exit codes:/);
  return [
    transcript('README.md', '$ npm run -s atomic'),
    transcript(guideOf('counters')),
    transcript(guideOf('reservations')),
    transcript(guideOf('count-once')),
    usersGuide(),
    block('# prints 600', '600\n'),
    block('sort -k2', /^quota:2027-01:a\s+9\s/, 'atomic set quota:2027-01:a 9 >/dev/null\n'),
    block('export DONE_KEY', 'ran\n1\n'),
    block('holding $ATOMIC_LOCK_FENCE', /^holding \d+\nran\n$/),
    block('atomic.extend ada-7f3c', /^\d+\n1\n1\n$/),
    session(
      help.location,
      helpExamples,
      /^1\n1\nOK\n98\n97\n1\njob-1\nworking\nUsage: atomic throttle/,
    ),
  ];
}

function samples(language: string, programOf: typeof goSamples, runtime: Runtime): Example {
  const code = programOf((text) => blockWith(text).code);
  return program({ location: `the samples in ${language}`, code }, runtime, SAMPLES_OUTPUT);
}

export const EXAMPLES: readonly Example[] = [
  ...javascriptExamples(),
  samples('JavaScript', javascriptSamples, NODE),
  samples('Go', goSamples, GO_RUN),
  samples('Python', pythonSamples, PYTHON),
  program(blockWith('fmt.Println("views:"'), GO_RUN, /^views: 1\nholding \d+\n$/),
  program(file('client/go/example_test.go'), GO_TEST, /(--- PASS: Example[^]*){7}^PASS$/m),
  program(file('examples/go/main.go'), GO_RUN, COUNTS),
  program(file('examples/go-lock/main.go'), GO_RUN, HOLDS_LOCK),
  program(blockWith('print(client.add("views")'), PYTHON, /^1\nholding \d+\n$/),
  program(blockWith('Redis.from_url("redis://127'), pythonWith(djangoInterpreter), '1\n'),
  program(file('examples/python/main.py'), PYTHON, COUNTS),
  program(file('examples/python-lock/main.py'), PYTHON, HOLDS_LOCK),
  ...commandExamples(),
];
