// Builds the site with a base path, as a release does, and reads it in a real browser.
import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, globSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Page } from 'playwright-core';
import { anchorsOf } from '../../scripts/docs/links.ts';
import { launchChromium } from '../support/chromium.ts';
import { leasePort } from '../support/network/port-lease.ts';

const SITE = 'dist/site';
const BASE = '/atomicraft/';
const env = { ...process.env, DOCS_BASE: BASE, NODE_ENV: undefined };

const resources = new AsyncDisposableStack();
const problems: string[] = [];
let home: string;
let page: Page;

const build = () => promisify(execFile)('npm', ['run', '--silent', 'docs'], { env });
const read = (file: string): string => readFileSync(join(SITE, file), 'utf8');
const builtPages = (): string[] => globSync('**/*.html', { cwd: SITE, exclude: ['raw'] });

async function open(path: string, width = 1400): Promise<void> {
  await page.setViewportSize({ width, height: 800 });
  await page.goto(home + path);
  await page.waitForFunction('document.querySelector("#app").__vue_app__ !== undefined');
}

beforeAll(async () => {
  expect((await build()).stdout).toContain('npm run docs -- serve');
  const port = leasePort();
  const server = spawn(process.execPath, ['scripts/docs.ts', 'serve', `--port=${port}`], { env });
  resources.defer(() => void server.kill());
  home = `http://127.0.0.1:${port}${BASE}`;
  const output = await Promise.race([once(server.stdout, 'data'), once(server, 'exit')]);
  expect(String(output)).toContain(home);

  page = await resources.use(await launchChromium()).newPage();
  page.setDefaultTimeout(60_000);
  page.on('pageerror', (error) => problems.push(error.message));
  page.on('console', (line) => {
    if (line.type() === 'error') problems.push(`${page.url()}: ${line.text()}`);
  });
  page.on('request', (request) => {
    if (!request.url().startsWith(home)) problems.push(`requested ${request.url()}`);
  });
});
afterEach(() => expect(problems.splice(0)).toEqual([]));
afterAll(() => resources.disposeAsync());

it.each([
  ['fencing numbers', 'docs/guides/locks.html#fencing-numbers'],
  ['atomic admin add_peer', 'generated/atomic.html#atomic-admin-add_peer'],
  ['ThrottleRequest', 'generated/grpc.html#throttlerequest'],
  ['withLock', 'client/api/classes/AtomicClient.html#withlock'],
  ['startNode', 'server/library/api/functions/startNode.html#startnode'],
])('finds "%s" without a search service', async (words, target) => {
  await open('');
  await page.getByRole('button', { name: 'Search' }).click();
  await page.locator('#localsearch-input').fill(words);
  await page.locator(`a.result[href$="${target}"]`).click();
  await page.waitForURL(`**/${target}`);
});

it('leads from the menu of a phone to a guide, its example and a file beside the example', async () => {
  await open('', 375);
  await page.getByRole('button', { name: 'Menu', exact: true }).last().click();
  await page.locator('.VPSidebar a[href$="guides/clients.html"]').click();
  await page.locator('main a[href$="examples/python/main-py.html"]').first().click();
  await page.getByRole('link', { name: 'All files in examples/python' }).click();
  await page.getByRole('link', { name: 'requirements.txt' }).click();
  const [download] = await Promise.all([
    page.waitForEvent('download'),
    page.getByRole('link', { name: 'Download' }).click(),
  ]);
  const original = readFileSync('examples/python/requirements.txt');
  expect(readFileSync(await download.path())).toEqual(original);
});

it('has the target of every link and picture', () => {
  const urls = builtPages().flatMap((file) => {
    const links = read(file).match(/(?<=<(?:a|img) [^>]*\b(?:href|src)=")(?!\w+:)[^"]+/g) ?? [];
    return links.map((link) => new URL(link, home + file).href);
  });
  const broken = [...new Set(urls)].filter((url) => {
    const [path = '', anchor] = url.split('#');
    const file = path.replace(/\/$/, '/index.html').replace(home, '');
    if (!existsSync(join(SITE, file))) return true;
    return anchor !== undefined && !read(file).includes(`id="${decodeURI(anchor)}"`);
  });
  expect(urls).toContain(`${home}raw/helm/atomic-cluster/values.yaml`);
  expect(broken).toEqual([]);
});

it('gives each heading the anchor that it has in the repository', () => {
  for (const source of globSync('docs/*/**/*.md')) {
    const html = read(source.replace(/md$/, 'html'));
    expect(html.match(/(?<=<h\d id=")[^"]+/g)).toEqual(anchorsOf(readFileSync(source, 'utf8')));
  }
});

it('has no page that is wider than a phone', async () => {
  await open('', 375);
  const tooWide: string[] = [];
  for (const file of builtPages()) {
    // All pages have the same frame, and replacing its content is much faster than loading a page.
    const [content = ''] = /(?<=<main[^>]*>).*(?=<\/main>)/s.exec(read(file)) ?? [];
    const width = await page.evaluate<number>(`
      document.querySelector('main').innerHTML = ${JSON.stringify(content)};
      Promise.all([...document.images].map((image) => image.decode()))
        .then(() => document.documentElement.scrollWidth)`);
    if (width > 375) tooWide.push(file);
  }
  expect(tooWide).toEqual([]);
});

it.each(['missing.md', 'README.md#missing'])('fails to build with a link to %s', async (link) => {
  const planted = 'planted-link.md';
  writeFileSync(planted, `[Link](${link})\n`);
  try {
    await expect(build()).rejects.toThrow(`${planted}: ${link}`);
  } finally {
    rmSync(planted);
  }
});
