// Installs each package from a Git URL or a clone, as the manual shows, into projects outside the checkout.
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { readFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { packageVersion } from '../../common/process/version.ts';
import { GO } from '../languages/programs.ts';
import { Project, run } from '../packages/project.ts';
import { codeBlock } from '../support/documents/readme-commands.ts';
import { openTerminal } from '../support/documents/tutorial.ts';
import { leasePorts } from '../support/network/port-lease.ts';
import { ClusterProcess } from '../support/processes/cluster-process.ts';
import { copySources, FORK } from '../support/releases/published-checkout.ts';
import { requires } from '../support/requires.ts';

const projects = new DisposableStack();
const newProject = () =>
  projects.adopt(new Project(), (project) => {
    project.remove();
  });
const repository = newProject();
/** Node includes npm 11, and npm 12 has stricter defaults. */
const npm12 = newProject();
const WITH_NPM_12 = { PATH: [dirname(npm12.bin('npm')), process.env['PATH']].join(delimiter) };
const NPM_VERSIONS = [
  { npm: 11, path: {} },
  { npm: 12, path: WITH_NPM_12 },
];
const LICENSE = readFileSync('LICENSE', 'utf8');

/** Runs commands in a project. Git uses the local repository in the place of the READMEs' URL. */
async function shell(project: Project, commands: string, env = {}) {
  const settings = {
    GIT_CONFIG_COUNT: '1',
    GIT_CONFIG_KEY_0: `url.file://${repository.folder}.insteadOf`,
    GIT_CONFIG_VALUE_0: 'https://github.com/owner/repository',
    npm_config_prefer_offline: 'true',
  };
  const local = commands
    .replaceAll('git+https://github.com/OWNER/REPOSITORY', `git+file://${repository.folder}`)
    .replaceAll('OWNER/REPOSITORY', 'owner/repository');
  const options = { cwd: project.folder, env: { ...settings, ...env } };
  return (await run('bash', ['-ec', local], options)).stdout;
}

beforeAll(async () => {
  await npm12.install('npm@12.2.3');
  copySources(repository.folder);
  await shell(
    repository,
    'git init -q -b main && git add -A && git -c user.name=a -c user.email=a@example.com commit -qm a',
  );
});

afterAll(() => {
  projects.dispose();
});

it.each(NPM_VERSIONS)('installs the programs and the client with npm $npm', async ({ path }) => {
  const project = newProject();
  await shell(project, codeBlock('atomicraft-client@git+'), path);
  const program = project.bin('atomic-server');
  const cluster = new ClusterProcess({ size: 1, ports: leasePorts(), program });
  try {
    await cluster.start();
    await cluster.leader();
    await project.run(project.bin('atomic'), 'add', 'visits', '2', `--conf=${cluster.conf}`);
    project.write(
      'count.js',
      `import { connect } from 'atomicraft-client';
      import 'atomicraft-client/admin';
      const client = connect({ servers: process.argv[2] });
      console.log(String((await client.add('visits')).value));
      await client.close();`,
    );
    expect((await project.run('node', 'count.js', cluster.conf)).stdout).toBe('3\n');
  } finally {
    await cluster.stop();
  }
});

it('installs a development server with npm 12, and again from the lock file', async () => {
  const project = newProject();
  using ports = leasePorts();
  const [install = '', serve, count = ''] = codeBlock('.bin/atomic-server --dev').split('\n');
  await shell(project, install, WITH_NPM_12);
  project.write('.npmrc', 'allow-git=root\n');
  await shell(project, 'npm ci', WITH_NPM_12);
  const command = `cd ${project.folder}; ${serve} --port=${ports.first} --resp-port=${ports.at(50)}`;
  await using _server = await openTerminal({ command, output: /serving/ }, { NODE_OPTIONS: '' });
  expect(await shell(project, count, { ATOMIC_CONF: `127.0.0.1:${ports.first}` })).toBe('1\n');
});

it('puts the programs of a clone on the PATH', async () => {
  const prefix = newProject();
  await shell(repository, codeBlock('npm install --global'), { npm_config_prefix: prefix.folder });
  const versions = await shell(prefix, 'bin/atomic --version; bin/atomic-server --version');
  expect(versions).toBe(`${packageVersion()}\n`.repeat(2));
});

it('installs a packed file where npm ignores scripts', async () => {
  const project = newProject();
  const env = { ...WITH_NPM_12, npm_config_ignore_scripts: 'true' };
  await shell(
    project,
    `git clone -q ${repository.folder} clone; cd clone; npm pack --ignore-scripts=false`,
    env,
  );
  await shell(project, 'npm install ./clone/atomicraft-*.tgz', env);
  expect((await project.run(project.bin('atomic'), '--version')).stdout).toContain(
    packageVersion(),
  );
});

it('installs the Raft library from a clone', async () => {
  const home = newProject();
  await shell(repository, codeBlock('mkdir ~/counters').replaceAll('~', home.folder));
  const load = `cd counters; node --print 'typeof require("atomicraft-raft").startNode'`;
  expect(await shell(home, load)).toBe('function\n');
});

requires('python3')('installs the gateway in a clone, and passes its checks', async () => {
  const venv = 'cd examples/gateway; python3 -m venv .venv; . .venv/bin/activate\n';
  // With this flag, Gunicorn only loads the application. guide-commands.test.ts serves with it.
  await shell(repository, `${venv}${codeBlock('gunicorn main:app').trimEnd()} --check-config`);
  await shell(repository, 'npm run atomic-server -- --version');
  expect(await shell(repository, venv + codeBlock('pytest'))).toMatch(/ passed [^]*no issues/);
});

it('pushes the tag from which the workflow builds a release', async () => {
  const commands = codeBlock('git tag').replaceAll('VERSION', packageVersion());
  await shell(newProject(), `git clone ${repository.folder} clone; cd clone\n${commands}`);
  expect(await shell(repository, 'git tag')).toBe(`${FORK.GITHUB_REF_NAME}\n`);
});

it.each(NPM_VERSIONS)(
  'refuses a global installation with npm $npm, and names a remedy',
  async ({ path }) => {
    const project = newProject();
    const env = { ...path, npm_config_prefix: project.folder };
    const url = `git+file://${repository.folder}`;
    const installation = `npm install --global --allow-git=root ${url}`;
    const refusal = await shell(project, installation, env).catch(String);
    const [, remedy = ''] = /Pack it first: (.*)/.exec(refusal) ?? [];
    await shell(project, remedy.replace('git+URL', url), env);
    expect(await shell(project, 'bin/atomic --version')).toContain(packageVersion());
  },
);

it('refuses it also with --location, and with a link in the path of the cache', async () => {
  const project = newProject();
  const commands = `ln -s "$(npm config get cache)" cache
    npm install --location=global --cache="$PWD/cache" git+file://${repository.folder}`;
  const installation = shell(project, commands, { npm_config_prefix: project.folder });
  await expect(installation).rejects.toThrow('Pack it first');
});

requires('python3')('installs the Python package with its licence and version', async () => {
  const project = newProject();
  const venv = 'python3 -m venv venv && . venv/bin/activate';
  await shell(project, `${venv}\n${codeBlock('#subdirectory=client/python')}`);
  const version = "venv/bin/python -c 'import atomicraft; print(atomicraft.__version__)'";
  expect(await shell(project, version)).toBe(`${packageVersion()}\n`);
  const licence = 'cat venv/lib/*/site-packages/atomicraft-*/licenses/LICENSE';
  expect(await shell(project, licence)).toBe(LICENSE);
});

requires('go')('installs the Go module with its licence', async () => {
  const project = newProject();
  const [cache, proxy] = (await shell(project, 'go env GOMODCACHE GOPROXY')).split('\n');
  const env = {
    ...GO,
    GOFLAGS: `${GO.GOFLAGS} -modcacherw`,
    GOMODCACHE: join(newProject().folder, 'modules'),
    GOPROXY: `file://${String(cache)}/cache/download,${String(proxy)}`,
    GOPRIVATE: 'github.com/owner',
    GOSUMDB: 'off',
  };
  project.write(
    'main.go',
    `package main
import ("fmt"; atomicraft "atomicraft.dev/client/go")
func main() { _, err := atomicraft.Connect("atomicraft://127.0.0.1:1"); fmt.Println(err) }`,
  );
  await shell(project, `go mod init application\n${codeBlock('go mod edit -replace')}`, env);
  expect(await shell(project, 'go run .', env)).toBe('<nil>\n');
  const licence = 'cat "$(go list -m -f {{.Dir}} atomicraft.dev/client/go)/LICENSE"';
  expect(await shell(project, licence, env)).toBe(LICENSE);
});
