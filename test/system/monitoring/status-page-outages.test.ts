// The status page and `atomic status` while members fail. Each test leaves the group in a worse state.
import { afterAll, beforeAll, expect } from '@jest/globals';
import type { Browser, Page } from 'playwright-core';
import { launchChromium } from '../../support/chromium.ts';
import { ClusterProcess, type ServerProcess } from '../../support/processes/cluster-process.ts';
import { requires } from '../../support/requires.ts';
import { RawClient } from '../../support/resp/raw-client.ts';

const cluster = new ClusterProcess({ size: 3, resp: true, flags: ['--group=Shop'] });
const it = requires('chromium');
let launching: Promise<Browser> | undefined;

beforeAll(() => cluster.start());
afterAll(async () => {
  await (await launching)?.close();
  await cluster.stop();
});

/** Makes the tab a hidden one, and exposes its chart of calls. */
const OBSERVER = `
  Object.defineProperty(document, 'hidden', { value: true });
  uPlot = new Proxy(uPlot, {
    construct(Plot, args) {
      const plot = new Plot(...args);
      if (args[2].id === 'throughput') window.throughput = plot;
      return plot;
    },
  });`;

async function open({ httpPort }: ServerProcess, query = ''): Promise<Page> {
  const page = await (await (launching ??= launchChromium())).newPage();
  page.setDefaultTimeout(60_000);
  await page.route('**/assets/uplot.js', async (route) => {
    await route.fulfill({
      body: `${await (await route.fetch()).text()};${OBSERVER}`,
      contentType: 'text/javascript',
    });
  });
  await page.goto(`http://127.0.0.1:${httpPort}/${query}`);
  return page;
}

const shows = (page: Page, text: string | RegExp) =>
  page.locator('#health').getByText(text).waitFor();
const status = async () =>
  (await cluster.atomic('status', `--conf=${cluster.conf}`, '--group=Shop')).stdout;

/** Returns the writes per second in the chart, by Unix time. A gap is null. */
async function chartOf(page: Page): Promise<Map<number, number | null>> {
  const [times = [], , writes = []] = await page.evaluate<number[][]>('throughput.data');
  return new Map(times.map((at, index) => [at, writes[index] ?? null]));
}

it('says that a group does not exist', async () => {
  await using page = await open(cluster.server(0), '?group=Shpo');
  await shows(page, 'This server has no group "Shpo"');
  expect(await page.textContent('#health-title')).toBe('No such group');
});

it('gives a command that ends the read-only mode', async () => {
  const leader = await cluster.leader();
  await cluster.atomic('admin', 'readonly', '--group=Shop', `--peer=${leader.peer}`, '--mode=on');
  await using page = await open(leader);
  await shows(page, 'To accept writes');
  const [, command = ''] = (await page.innerText('#health-text')).split('run: atomic ');
  expect(await cluster.atomic(...command.split(' '))).toMatchObject({ code: 0 });
  await page.getByText('To accept writes').waitFor({ state: 'detached' });
});

it('marks the page of a frozen member as stale until it answers again', async () => {
  const leader = await cluster.leader();
  await using page = await open(leader);
  await page.locator('#members .badge.leader').waitFor();
  leader.child.kill('SIGSTOP');
  try {
    await shows(page, /stale: the last answer was at .*\d\d:\d\d:\d\d/);
    expect(await page.title()).toMatch(/^This server is not responding/);
    expect(await page.locator('#members .badge').allTextContents()).toEqual(
      Array(3).fill('Unknown'),
    );
    expect(await page.textContent('#writes')).toBe('–');
  } finally {
    leader.child.kill('SIGCONT');
  }
  await page.locator('body:not(.stale) #members .badge.leader').waitFor();
});

it("keeps a dead leader's calls or shows a gap, and says that the group serves", async () => {
  const leader = await cluster.leader();
  const survivor = cluster.server((leader.number + 1) % 3);
  await using page = await open(survivor);
  using client = await RawClient.connect(leader.respPort);
  let busy: number[] = [];
  await cluster.until('the chart shows writes', async () => {
    await client.call('INCR', 'visits');
    busy = [...(await chartOf(page))].flatMap(([at, writes]) => (writes ? [at] : []));
    return busy.length > 3;
  });
  await cluster.kill(leader);
  const advice = new RegExp(`:${leader.port} is down.* majority and serves.* Start the members`);
  await shows(page, advice);
  expect(await status()).toMatch(advice);
  expect((await chartOf(page)).get(busy[2] ?? 0)).toBeGreaterThan(0);
  await using reopened = await open(survivor);
  await shows(reopened, advice);
  const chart = await chartOf(reopened);
  expect(busy.map((at) => chart.get(at))).toEqual(busy.map(() => null));
});

it('names no dead member as the leader when two of three are down', async () => {
  const leader = await cluster.leader();
  const last = cluster.servers.find((one) => one !== leader && one.child.signalCode === null);
  if (last === undefined) throw new Error('no follower is running');
  await using page = await open(last);
  await shows(page, 'is down');
  await cluster.kill(leader);
  const view = await (await cluster.http(last, '/status.json'))?.json();
  expect(view).toMatchObject({ health: { level: 'bad', title: 'No leader' } });
  await shows(page, /1 of 3 voters reachable.* Start the members/);
  expect(await page.title()).toBe('No leader · Shop · Atomicraft');
  expect(await status()).toMatch(/^No leader: .* Start the members/m);

  await cluster.kill(last);
  await shows(page, 'stale');
  expect(await page.title()).toMatch(/^This server is not responding/);
});
