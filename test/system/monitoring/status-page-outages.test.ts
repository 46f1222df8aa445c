// The status page and `atomic status` while members fail. Each test leaves the group in a worse state.
import { afterAll, beforeAll, expect } from '@jest/globals';
import type { Browser, Page } from 'playwright-core';
import { launchChromium } from '../../support/chromium.ts';
import { ClusterProcess, type ServerProcess } from '../../support/processes/cluster-process.ts';
import { requires } from '../../support/requires.ts';
import { RawClient } from '../../support/resp/raw-client.ts';

const flags = ['--group=Shop', '--snapshot_interval=45'];
const cluster = new ClusterProcess({ size: 3, resp: true, flags });
const it = requires('chromium');
let launching: Promise<Browser> | undefined;

beforeAll(() => cluster.start());
afterAll(async () => {
  await (await launching)?.close();
  await cluster.stop();
});

/** Makes the tab a hidden one, and exposes its charts. */
const OBSERVER = `
  Object.defineProperty(document, 'hidden', { value: true });
  uPlot = new Proxy(uPlot, {
    construct(Plot, args) {
      const plot = new Plot(...args);
      window[args[2].id] = plot;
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

const sumOf = (chart: Map<number, number | null>) =>
  [...chart.values()].reduce<number>((sum, writes) => sum + (writes ?? 0), 0);

/** Counts the pixels of the latency chart that have the colour of the 99th percentile. */
const LATENCY_PIXELS = `{
  const { data } = latency.ctx.getImageData(0, 0, latency.ctx.canvas.width, latency.ctx.canvas.height);
  data.filter((red, at) => at % 4 === 0 && red === 0xc2 && data[at + 1] === 0x61 && data[at + 3] === 255).length;
}`;

it('draws each call once, and a lone latency', async () => {
  await using page = await open(cluster.server(0));
  await shows(page, 'Healthy');
  using client = await RawClient.connect(cluster.server(1).respPort);
  client.write('INCR lone\r\n'.repeat(3));
  await client.replies(3);
  await cluster.until('the chart has the calls', async () => sumOf(await chartOf(page)) > 2.99);
  // Successive polls come at different moments of a second.
  for (let poll = 0; poll < 5; poll++) {
    await page.waitForResponse('**/status.json*');
    expect(sumOf(await chartOf(page))).toBeCloseTo(3, 6);
  }
  expect(await page.evaluate(LATENCY_PIXELS)).toBeGreaterThan(0);
  await using reopened = await open(cluster.server(2));
  await shows(reopened, 'Healthy');
  expect(sumOf(await chartOf(reopened))).toBeCloseTo(3, 6);
});

it('gives each timer of raft_stat its own timeout', async () => {
  await using page = await open(await cluster.leader());
  await page.click('#raft-stat');
  await page.getByText('snapshot_timer').waitFor();
  const text = await page.innerText('body');
  expect(text).toMatch(/^snapshot_timer: timeout\(45000ms\) SCHEDULING/m);
  expect(text).toMatch(/^stepdown_timer: timeout\(1000ms\) SCHEDULING\(in \d{1,3}ms\)/m);
});

it('says that a server waits to be added, and later that it was removed', async () => {
  const extra = cluster.addServer();
  const admin = (command: string) =>
    cluster.atomic(
      'admin',
      command,
      '--group=Shop',
      `--conf=${cluster.conf}`,
      `--peer=${extra.peer}`,
    );
  try {
    await cluster.until(
      'it has a page',
      async () => (await cluster.probe(extra, '/'))?.ok === true,
    );
    await using page = await open(extra);
    await shows(page, 'Waiting to be added');
    expect(await page.innerText('main')).not.toMatch(/No leader|0 of 0/);
    expect(await admin('add_peer')).toMatchObject({ code: 0 });
    await shows(page, '4 of 4 voters reachable');

    expect(await admin('remove_peer')).toMatchObject({ code: 0 });
    await shows(page, /was removed.*"Healthy".*3 of 3 voters reachable/);
    await page.locator('footer').getByText('not ready').waitFor();
    expect(await page.title()).toBe('Not a member · Shop · Atomicraft');
    expect(await page.innerText('body')).not.toMatch(/Degraded|4 of 4|too many voters/);
    expect(await page.innerText(`tr[data-peer="${extra.peer}"]`)).toContain('Not a member');
    expect(await page.innerText('#events')).toContain(`:${extra.port} is no longer a member`);
  } finally {
    await cluster.kill(extra);
  }
});

it('lists a resolved problem apart, and adds the history of members that return', async () => {
  const others = [cluster.server(1), cluster.server(2)];
  const problem = `:${cluster.server(0).port}: LeaderUnreachable`;
  for (const { child } of others) child.kill('SIGSTOP');
  await using page = await open(cluster.server(0));
  try {
    await page.locator('#problems').getByText(problem).waitFor();
  } finally {
    for (const { child } of others) child.kill('SIGCONT');
  }
  await page.getByText('Active problems').waitFor({ state: 'hidden' });
  await shows(page, 'Healthy');
  expect(await page.innerText('main')).not.toContain(problem);
  await page.getByText('Resolved problems').click();
  expect(await page.innerText('#resolved')).toContain(problem);
  await cluster.until(
    "the first test's calls are drawn",
    async () => sumOf(await chartOf(page)) > 2.99,
  );
});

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

it("keeps a dead leader's calls or marks their lack, and says that the group serves", async () => {
  const leader = await cluster.leader();
  const survivor = cluster.server((leader.number + 1) % 3);
  await using page = await open(survivor);
  using client = await RawClient.connect(leader.respPort);
  using ofSurvivor = await RawClient.connect(survivor.respPort);
  await shows(page, 'Healthy');
  const since = Math.floor(Date.now() / 1_000);
  await ofSurvivor.call('INCR', 'visits');
  let busy: number[] = [];
  await cluster.until('the chart shows writes', async () => {
    await client.call('INCR', 'visits');
    busy = [...(await chartOf(page))].flatMap(([at, writes]) =>
      writes && at >= since ? [at] : [],
    );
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
  expect(busy.map((at) => chart.get(at))).not.toContain(null);
  expect(sumOf(new Map([...chart].filter(([at]) => at >= since - 1)))).toBeCloseTo(1, 6);
  expect(await reopened.innerText('#incomplete')).toContain('lack the calls of a member');
  expect(await reopened.isVisible('#incomplete')).toBe(true);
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
