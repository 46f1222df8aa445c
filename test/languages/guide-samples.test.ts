// Runs the functions that the guides show in JavaScript, Go and Python, with the same calls.
import { expect, it } from '@jest/globals';
import { writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { connect } from '../../client/index.ts';
import { codeBlock } from '../support/documents/readme-commands.ts';
import { functionsOf } from '../support/documents/recipes.ts';
import { requires } from '../support/requires.ts';
import { evictSessions, Stage } from './clients/stage.ts';
import { GO, outputOf, pythonClientInterpreter, type Command } from './programs.ts';

/** The functions that open the guides. */
const SAMPLES = ['charge', 'credit', 'secondsToWait', 'relay', 'runReport'];

const OUTPUT = `true 400
false 400
true
false
10 true
hung up
false
holding true
`;

function samplesOf(declaration: (name: string) => string): string {
  return SAMPLES.map((name) => codeBlock(`${declaration(name)}(`)).join('\n');
}

const JAVASCRIPT = `import { connect } from ${JSON.stringify(resolve('client/index.ts'))};
await using client = connect({ timeoutMs: 60_000 });
${samplesOf((name) => `function ${name}`)}
const print = (...values) => console.log(values.join(' '));
for (const _ of [1, 2]) print(...Object.values(await charge('acme', 600)));
for (const _ of [1, 2]) print(await credit('evt_1', 'acme', 50));
let admitted = 0;
while ((await secondsToWait('acme')) === 0) admitted++;
print(admitted, (await secondsToWait('acme')) <= 36);
const chunks = [{ text: 'a', tokens: 999_000 }, { text: 'b', tokens: 7 }, { text: 'c', tokens: 1 }];
const send = (text) => {
  if (text === 'b') throw new Error('hung up');
};
await relay('tokens', chunks, send).catch(({ message }) => print(message));
print(await relay('tokens', chunks, send));
await runReport((fence) => print('holding', fence > 0n));
`;

const GO_PROGRAM = `package main

import ("context"; "errors"; "fmt"; "iter"; "slices"; "time"; atomicraft "atomicraft.dev/client/go")

type Chunk struct { Text string; Tokens int64 }

var client = must(atomicraft.Connect("", atomicraft.WithTimeout(time.Minute)))

func must[T any](value T, err error) T {
	if err != nil { panic(err) }
	return value
}

${samplesOf((name) => `func ${name}`)}

func main() {
	defer client.Close()
	ctx := context.Background()
	for range 2 {
		applied, remaining, err := charge(ctx, "acme", 600)
		fmt.Println(applied, must(remaining, err))
	}
	for range 2 { fmt.Println(must(credit(ctx, "evt_1", "acme", 50))) }
	admitted := 0
	for must(secondsToWait(ctx, "acme")) == 0 { admitted++ }
	fmt.Println(admitted, must(secondsToWait(ctx, "acme")) <= 36)
	chunks := slices.Values([]Chunk{{"a", 999_000}, {"b", 7}, {"c", 1}})
	send := func(text string) error {
		if text == "b" { return errors.New("hung up") }
		return nil
	}
	_, err := relay(ctx, "tokens", chunks, send)
	fmt.Println(err)
	fmt.Println(must(relay(ctx, "tokens", chunks, send)))
	must(0, runReport(ctx, func(_ context.Context, fence int64) error {
		fmt.Println("holding", fence > 0)
		return nil
	}))
}
`;

const PYTHON = `import math
from collections import namedtuple
from collections.abc import Callable, Iterable
from datetime import UTC, datetime, timedelta
from atomicraft import Client, Hold

Chunk = namedtuple("Chunk", "text tokens")
${samplesOf((name) => `def ${name.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)}`)}
def show(*values):
    print(*(str(value).lower() for value in values))

def send(text):
    if text == "b":
        raise BrokenPipeError("hung up")

with Client(timeout=timedelta(minutes=1)) as client:
    for _ in range(2):
        show(*charge("acme", 600))
    for _ in range(2):
        show(credit("evt_1", "acme", 50))
    admitted = 0
    while seconds_to_wait("acme") == 0:
        admitted += 1
    show(admitted, seconds_to_wait("acme") <= 36)
    chunks = [Chunk("a", 999_000), Chunk("b", 7), Chunk("c", 1)]
    try:
        relay("tokens", chunks, send)
    except BrokenPipeError as error:
        show(error)
    show(relay("tokens", chunks, send))
    run_report([lambda fence: show("holding", fence > 0)])
`;

async function expectSamplesToWork(command: Command, name: string, code: string): Promise<void> {
  await using stage = new Stage();
  const group = stage.group({ size: 1 });
  await group.start();
  const file = join(group.folder, name);
  writeFileSync(file, code);
  const env = { ...GO, ATOMIC_URL: `atomicraft://${group.conf}` };
  // The Go module in this folder requires our package.
  expect(await outputOf([...command, file], 'test/languages/clients/go', env)).toBe(OUTPUT);
  const observer = stage.observer(group.conf);
  expect(await observer.describe('tokens')).toMatchObject({ value: 999_007n, held: 0n });
  expect(await observer.get('credits:acme')).toBe(50n);
  expect(await observer.describe('report')).toMatchObject({ kind: 'none' });
}

requires()('the samples work in JavaScript', () =>
  expectSamplesToWork([process.execPath], 'samples.mjs', JAVASCRIPT),
);

requires('go')('the samples work in Go', () =>
  expectSamplesToWork(['go', 'run'], 'samples.go', GO_PROGRAM),
);

requires('python3')('the samples work in Python', async () => {
  await expectSamplesToWork([await pythonClientInterpreter()], 'samples.py', PYTHON);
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
