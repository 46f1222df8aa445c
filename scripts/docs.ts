// Builds the documentation's site. The generators are a separate package in docs/site/, so that no
// other command installs them.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, cpSync, existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { Command } from 'commander';
import express from 'express';
import { messageOf } from '../common/model/error.ts';
import { brokenLinks } from './docs/links.ts';
import { PACKAGES, writePages } from './docs/pages.ts';

const SOURCES = 'scripts/docs/site';
/** The build runs in a copy, as deep as the sources, so that no check of scripts/ finds its files. */
const SITE = '.cache/docs/site';
const PROGRAMS = `${SITE}/node_modules/.bin`;
const PAGES = `${SITE}/pages`;
const OUTPUT = 'dist/site';
const BASE = join('/', process.env['DOCS_BASE'] ?? '', '/');

async function build(): Promise<void> {
  checkLinks('.');
  cpSync(SOURCES, SITE, { recursive: true });
  await installGenerators();
  rmSync(PAGES, { recursive: true, force: true });
  writePages(PAGES);
  for (const { name, entry, folder } of PACKAGES) {
    const flags = [
      '--options',
      `${SITE}/typedoc.json`,
      '--name',
      name,
      '--out',
      join(PAGES, folder),
    ];
    await run(`${PROGRAMS}/typedoc`, [entry, ...flags]);
  }
  checkLinks(PAGES);
  await run(`${PROGRAMS}/vitepress`, ['build', SITE, '--base', BASE, '--outDir', OUTPUT]);
}

function checkLinks(root: string): void {
  const broken = brokenLinks(root).map((line) => `\n  ${join(root, line)}`);
  if (broken.length === 0) return;
  throw new Error(`correct these links, whose file or heading does not exist:${broken.join('')}`);
}

async function installGenerators(): Promise<void> {
  const wanted = `${SITE}/package-lock.json`;
  const installed = `${SITE}/node_modules/.installed-lock.json`;
  if (existsSync(installed) && readFileSync(installed).equals(readFileSync(wanted))) return;
  console.log('Installing VitePress and TypeDoc ...');
  await run('npm', ['ci', `--prefix=${SITE}`, '--ignore-scripts', '--loglevel=error']);
  copyFileSync(wanted, installed);
}

async function run(program: string, args: readonly string[]): Promise<void> {
  const child = spawn(program, args, { stdio: 'inherit' });
  await once(child, 'exit');
  if (child.exitCode !== 0) throw new Error(`${program} failed; see its output above`);
}

/** `vitepress preview` would listen on all interfaces. */
async function serve(port: number): Promise<void> {
  const server = express().use(BASE, express.static(OUTPUT, { dotfiles: 'allow' }));
  await once(server.listen(port, '127.0.0.1'), 'listening');
  console.log(`Open http://127.0.0.1:${port}${BASE} in a browser. Ctrl-C stops the server.`);
}

const program = new Command('npm run docs --')
  .description(`Build the site into ${OUTPUT}. DOCS_BASE sets its path, such as /atomicraft/.`)
  .action(async () => {
    await build();
    const variable = BASE === '/' ? '' : `DOCS_BASE=${BASE} `;
    console.log(`The site is in ${OUTPUT}. To view it, run: ${variable}npm run docs -- serve`);
  });
program
  .command('serve')
  .description('Serve the last build on this machine. Builds the site first if there is none.')
  .option('--port <port>', 'port to listen on', Number, 4173)
  .action(async ({ port }: { port: number }) => {
    const home = join(OUTPUT, 'index.html');
    const isBuiltForBase = existsSync(home) && readFileSync(home).includes(`"${BASE}assets/`);
    if (!isBuiltForBase) await build();
    await serve(port);
  });

await program.parseAsync().catch((error: unknown) => {
  console.error(`docs: ${messageOf(error)}`);
  process.exitCode = 1;
});
