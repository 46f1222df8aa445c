// Solves staged incidents with the commands of the runbook. test/cluster/long/operator.test.ts has the report.
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { readFileSync } from 'node:fs';
import { stageIncidents } from '../support/incidents/staged-incidents.ts';
import { shortPeerIds } from '../../common/model/peer-id.ts';

const RUNBOOK = readFileSync('docs/runbooks/on-call.md', 'utf8');
const resources = new AsyncDisposableStack();
let staged: Awaited<ReturnType<typeof stageIncidents>>;

beforeAll(async () => {
  staged = await stageIncidents(resources);
});
afterAll(() => resources.disposeAsync());

async function follow(command: string, flags = [`--url=${staged.url}`]): Promise<string> {
  expect(RUNBOOK).toContain(`atomic ${command}\n`);
  const end = await staged.cluster.atomic(...command.split(' '), ...flags);
  expect(end).toMatchObject({ code: 0 });
  return end.stdout;
}

it('shows why a customer is limited', async () => {
  expect(await follow('describe rate:acme')).toContain(`${staged.causes.tokensPerDay} per day`);
});

it('shows the holder of a lock, and then its waiter', async () => {
  const { holder, waiter } = staged.causes;
  expect(await follow('describe nightly')).toMatch(
    new RegExp(`${holder} .*Waiters.*${waiter}`, 's'),
  );
});

it('shows the hottest and the most rejected key, with their callers', async () => {
  const { hotKey, hotUser } = staged.causes;
  const output = await follow('top --duration 5');
  expect(output).toMatch(new RegExp(`HOTTEST.*\n${hotKey} .* ${hotUser}@`));
  expect(output).toMatch(/MOST REJECTED.*\nrate:acme .* checkout@/);
});

it('shows who changes a key', async () => {
  expect(await follow('monitor stock:42 --duration 5')).toContain(
    `${staged.causes.resettingUser}@`,
  );
});

it('shows the prefix that fills the memory first', async () => {
  expect((await follow('usage')).split('\n')[1]).toContain(`${staged.causes.leakingPrefix}:*`);
});

it('shows the member with the slow disk', async () => {
  const { cluster, causes, secretFile } = staged;
  const flags = [`--conf=${cluster.conf}`, `--auth-secret-file=${secretFile}`];
  const problem = `${shortPeerIds(cluster.server(causes.slowMember).peer)}: SlowDisk`;
  await cluster.until(problem, async () => (await follow('status', flags)).includes(problem));
});
