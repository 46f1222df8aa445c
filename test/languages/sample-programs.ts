// Programs that make the same calls to the functions that the guides show in all three languages.
import { resolve } from 'node:path';

/** The functions that open the guides. */
const SAMPLES = ['charge', 'credit', 'secondsToWait', 'relay', 'runReport'];

export const SAMPLES_OUTPUT = `true 400
false 400
true
false
10 true
hung up
false
holding true
`;

const declarationsOf = (keyword: string, nameOf = (name: string) => name) =>
  SAMPLES.map((name) => `${keyword} ${nameOf(name)}(`);

/** The texts by which each language's blocks are found. */
export const DECLARATIONS = {
  js: declarationsOf('function'),
  go: declarationsOf('func'),
  python: declarationsOf('def', (name) =>
    name.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`),
  ),
};

/** Returns the code of the block that contains a text. */
type CodeOf = (text: string) => string;

const samplesIn = (language: keyof typeof DECLARATIONS, codeOf: CodeOf): string =>
  DECLARATIONS[language].map((text) => codeOf(text)).join('\n');

export const javascriptSamples = (
  codeOf: CodeOf,
): string => `import { connect } from ${JSON.stringify(resolve('client/index.ts'))};
await using client = connect({ timeoutMs: 60_000 });
${samplesIn('js', codeOf)}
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

export const goSamples = (codeOf: CodeOf): string => `package main

import ("context"; "errors"; "fmt"; "iter"; "slices"; "time"; atomicraft "atomicraft.dev/client/go")

type Chunk struct { Text string; Tokens int64 }

var client = must(atomicraft.Connect("", atomicraft.WithTimeout(time.Minute)))

func must[T any](value T, err error) T {
	if err != nil { panic(err) }
	return value
}

${samplesIn('go', codeOf)}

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

export const pythonSamples = (codeOf: CodeOf): string => `import math
from collections import namedtuple
from collections.abc import Callable, Iterable
from datetime import UTC, datetime, timedelta
from atomicraft import AtomicError, Client, Hold

Chunk = namedtuple("Chunk", "text tokens")
${samplesIn('python', codeOf)}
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
