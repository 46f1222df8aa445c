// Runs the functions that the guides show in JavaScript, Go and Python, with the same calls.
import { expect, it } from '@jest/globals';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from '../../client/index.ts';
import { codeBlock } from '../support/documents/readme-commands.ts';
import { functionsOf } from '../support/documents/recipes.ts';
import { requires } from '../support/requires.ts';
import { evictSessions, Stage } from './clients/stage.ts';
import { GO, outputOf, pythonClientInterpreter, type Command } from './programs.ts';
import { goSamples, javascriptSamples, pythonSamples, SAMPLES_OUTPUT } from './sample-programs.ts';

async function expectSamplesToWork(command: Command, name: string, code: string): Promise<void> {
  await using stage = new Stage();
  const group = stage.group({ size: 1 });
  await group.start();
  const file = join(group.folder, name);
  writeFileSync(file, code);
  const env = { ...GO, ATOMIC_URL: `atomicraft://${group.conf}` };
  // The Go module in this folder requires our package.
  expect(await outputOf([...command, file], 'test/languages/clients/go', env)).toBe(SAMPLES_OUTPUT);
  const observer = stage.observer(group.conf);
  expect(await observer.describe('tokens')).toMatchObject({ value: 999_007n, held: 0n });
  expect(await observer.get('credits:acme')).toBe(50n);
  expect(await observer.describe('report')).toMatchObject({ kind: 'none' });
}

requires()('the samples work in JavaScript', () =>
  expectSamplesToWork([process.execPath], 'samples.mjs', javascriptSamples(codeBlock)),
);

requires('go')('the samples work in Go', () =>
  expectSamplesToWork(['go', 'run'], 'samples.go', goSamples(codeBlock)),
);

requires('python3')('the samples work in Python', async () => {
  await expectSamplesToWork(
    [await pythonClientInterpreter()],
    'samples.py',
    pythonSamples(codeBlock),
  );
});

requires('python3')('the nightly job in Python stops without its lock, and runs once', async () => {
  await using stage = new Stage();
  const group = stage.group({ size: 1 });
  await group.start();
  // The short TTL makes the loss show soon, and the key must not change at midnight.
  const sample = codeBlock('def run_nightly(')
    .replace('"nightly-report"', '"nightly-report", ttl=ttl')
    .replace('lock.fence', 'lock')
    .replace('%Y-%m-%d', 'today');
  const program = `from collections.abc import Callable, Iterable
from datetime import UTC, datetime, timedelta
from multiprocessing.pool import ThreadPool
from atomicraft import AtomicError, Client

${sample}
def break_lock(lock):
    client.settle(lock.token, 0)
    lock.wait_lost()

with Client(timeout=timedelta(minutes=1)) as client, ThreadPool(3) as replicas:
    ttl = timedelta(seconds=3)
    try:
        run_nightly([break_lock, lambda _: print("continued")])
    except AtomicError as error:
        print(error.code)
    ttl = timedelta(seconds=30)
    replicas.map(run_nightly, [[lambda _: print("reported")]] * 3)
`;
  const command = [await pythonClientInterpreter(), '-c', program] as const;
  const env = { ATOMIC_URL: `atomicraft://${group.conf}` };
  // The client's warning follows the standard output.
  expect(await outputOf(command, '.', env)).toMatch(
    /^lockLost\nreported\nthe lock .* is lost.*\n$/,
  );
});

it('the sample for an outage falls back if the cluster has lost the result of its call', async () => {
  type Sample = { isAllowed: (customer: string, options: object) => Promise<boolean> };
  await using stage = new Stage();
  const { group, proxy, url } = await stage.behindProxy();
  const client = stage.use(connect(url));
  const warnings: string[] = [];
  // The call must outlast the loss of its session, and no token may return meanwhile.
  const block = codeBlock('function isAllowed', 'docs/guides/clients.md')
    .replace('60_000', '6e10')
    .replace('500', '600_000');
  const scope = { client, console: { warn: (text: string) => warnings.push(text) } };
  const { isAllowed } = await functionsOf<Sample>(block, scope);
  expect(await isAllowed('ada', { failOpen: false })).toBe(true);

  proxy.block('toClient');
  const decisions = Promise.all([true, false].map((failOpen) => isAllowed('bob', { failOpen })));
  const observer = stage.observer(group.conf);
  await group.until('the calls count', async () => {
    return (await observer.describe('rate:bob')).rate?.usedTokens === 2n;
  });
  proxy.cut();
  await evictSessions(group.conf);
  proxy.restore();
  expect(await decisions).toEqual([true, false]);
  expect(warnings).toEqual(Array(2).fill(expect.stringContaining('session')));
});
