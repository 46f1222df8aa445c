import { spawn } from 'node:child_process';
import { readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { withLock } from './lock.mjs';

const ROOT = join(import.meta.dirname, '../..');
const LOCK_FILE = join(ROOT, 'package-lock.json');
/** npm writes this file at the very end, so the packages that it lists are complete. */
const RECORD = join(ROOT, 'node_modules/.package-lock.json');

// npm passes its flags to scripts through the environment. These override the ones that would change
// the result, as in `npm pack --dry-run`.
const NPM_FLAGS = [
  '--dry-run=false',
  '--global=false',
  '--location=project',
  '--package-lock=true',
  '--no-save',
  '--ignore-scripts',
  '--no-audit',
  '--no-fund',
  '--loglevel=error',
];

/**
 * Installs the missing packages of package-lock.json, including the devDependencies if `dev` is true.
 * Packages that are up to date stay in place, because servers may be running from them.
 */
export async function installPackages({ dev }) {
  if (isInstalled(dev)) return;
  await withLock(async () => {
    // Another process may have installed while this one waited.
    if (isInstalled(dev)) return;
    const installed = readPackages(RECORD);
    // With --omit=dev, npm would remove the development packages that are already installed.
    const includesDev = dev || [...installed.values()].some((entry) => entry.dev === true);
    const kind = includesDev ? 'development' : 'runtime';
    console.error(`Installing the ${kind} dependencies (about a minute) ...`);
    // `npm ci` deletes node_modules first, so it suits only the first installation.
    const command = installed.size === 0 ? 'ci' : 'install';
    if (command === 'install') removeUnfinished();
    await npm([command, includesDev ? '--include=dev' : '--omit=dev', ...NPM_FLAGS]);
    if (unlockedPaths().length > 0) {
      throw new Error('package.json does not match package-lock.json: run npm install');
    }
    console.error('Installed.');
  });
}

function isInstalled(dev) {
  const installed = readPackages(RECORD);
  const isSatisfied = ([path, entry]) =>
    installed.has(path) || entry.optional || entry.devOptional || (entry.dev && !dev);
  return [...readPackages(LOCK_FILE)].every(isSatisfied) && unlockedPaths().length === 0;
}

/** Returns the installed packages that the lock file lacks, or has in another version. */
function unlockedPaths() {
  const locked = readPackages(LOCK_FILE);
  return [...readPackages(RECORD)]
    .filter(([path, { version }]) => locked.get(path)?.version !== version)
    .map(([path]) => path);
}

/**
 * Deletes the packages that the record does not list. `npm install` would accept the half-extracted
 * folders of an interrupted installation. Outdated packages leave the record first, in case this
 * installation is interrupted too.
 */
function removeUnfinished() {
  const outdated = unlockedPaths();
  const isCurrent = ([path]) => !outdated.some((folder) => `${path}/`.startsWith(`${folder}/`));
  const record = JSON.parse(readFileSync(RECORD, 'utf8'));
  const packages = Object.fromEntries(Object.entries(record.packages).filter(isCurrent));
  writeFileSync(`${RECORD}.new`, JSON.stringify({ ...record, packages }));
  renameSync(`${RECORD}.new`, RECORD);
  for (const path of readPackages(LOCK_FILE).keys()) {
    if (!(path in packages)) rmSync(join(ROOT, path), { recursive: true, force: true });
  }
}

/** Returns a lock file's entries in node_modules by their paths. A missing or truncated record has none. */
function readPackages(file) {
  try {
    const entries = Object.entries(JSON.parse(readFileSync(file, 'utf8')).packages);
    return new Map(entries.filter(([path]) => path.startsWith('node_modules/')));
  } catch (error) {
    if (file === RECORD && (error.code === 'ENOENT' || error instanceof SyntaxError))
      return new Map();
    throw new Error(`cannot read ${file} (${error.message}): restore the file`, { cause: error });
  }
}

function npm(npmArgs) {
  const cli = process.env.npm_execpath;
  const isNpm = cli !== undefined && basename(cli).startsWith('npm-cli');
  const [program, args] = isNpm ? [process.execPath, [cli, ...npmArgs]] : ['npm', npmArgs];
  // Send npm's output to stderr, so that stdout contains only the output of the requested program.
  const child = spawn(program, args, { cwd: ROOT, stdio: ['ignore', 2, 2] });
  // npm must not outlive the installation lock.
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
    process.on(signal, () => child.kill(signal));
  return new Promise((resolve, reject) => {
    child.once('error', (error) => {
      reject(new Error(`cannot run npm (${error.message}): install npm and try again`));
    });
    child.once('exit', (code) => {
      if (code === 0) resolve();
      else if (code === null || child.killed)
        reject(new Error('the installation was interrupted: run the command again'));
      else
        reject(new Error(`npm ${npmArgs[0]} failed, see above: check the network and try again`));
    });
  });
}
