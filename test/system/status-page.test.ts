import { afterAll, beforeAll, describe, expect } from '@jest/globals';
import { chromium } from 'playwright-core';
import { connect } from '../../client/index.ts';
import type { ClusterView } from '../../server/ports/http/view.ts';
import { ClusterProcess } from '../support/processes/cluster-process.ts';
import { chromiumPath, requires } from '../support/requires.ts';

const CHROMIUM_FLAGS = [
  '--no-sandbox',
  '--disable-gpu',
  '--disable-quic',
  '--no-first-run',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
];

let cluster: ClusterProcess;

beforeAll(async () => {
  cluster = new ClusterProcess({ size: 3 });
  await cluster.start();
});

afterAll(async () => {
  await cluster.stop();
});

function withConflict(view: ClusterView): ClusterView {
  const problems = [
    { kind: 'HistoryConflict', peer: '', message: 'keep <this> disk', active: true },
  ];
  const members = view.members.map((member) =>
    member.self && member.status ? { ...member, status: { ...member.status, problems } } : member,
  );
  return { ...view, members };
}

describe('the status page in a real browser', () => {
  requires('chromium')('shows live members without errors or requests to other hosts', async () => {
    const executablePath = chromiumPath();
    if (executablePath === undefined) throw new Error('no chromium');
    const browser = await chromium.launch({ executablePath, args: CHROMIUM_FLAGS });
    try {
      const page = await browser.newPage();
      page.setDefaultTimeout(120_000);
      const problems: string[] = [];
      const foreign: string[] = [];
      const home = `http://127.0.0.1:${String(cluster.server(0).httpPort)}`;
      page.on('pageerror', (error) => problems.push(error.message));
      page.on('console', (line) => {
        if (line.type() === 'error') problems.push(line.text());
      });
      page.on('request', (request) => {
        if (!request.url().startsWith(home) && !request.url().startsWith('data:')) {
          foreign.push(request.url());
        }
      });
      await page.goto(`${home}/`);
      for (const { port } of cluster.servers) {
        await page
          .getByText(`127.0.0.1:${String(port)}`)
          .first()
          .waitFor();
      }
      await using client = connect({ servers: cluster.conf, timeoutMs: 60_000 });
      await client.exchange(1n, 5n);
      const row = page.locator('#keyspaces tr', { hasText: 'KiB' });
      await row.getByRole('cell', { name: '1', exact: true }).waitFor();
      expect(await row.locator('th, td').allTextContents()).toEqual([
        'default',
        '1',
        '0',
        expect.stringMatching(/^\d+ KiB$/),
        'shared',
      ]);
      // Kill a server other than the one that serves the page.
      const down = cluster.server(2);
      await cluster.kill(down);
      await page
        .getByText(/unreachable|not reachable|down/i)
        .first()
        .waitFor();
      await page.route('**/status.json*', async (route) => {
        const view = (await (await route.fetch()).json()) as ClusterView;
        await route.fulfill({ json: withConflict(view) });
      });
      await page.getByText('History conflict', { exact: true }).waitFor();
      await page.getByText(/HistoryConflict: keep <this> disk/).waitFor();
      await page.unrouteAll({ behavior: 'wait' });
      expect(foreign).toEqual([]);
      expect(problems).toEqual([]);
    } finally {
      await browser.close();
    }
  });
});
