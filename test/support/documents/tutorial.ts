// Follows docs/start/tutorial.md as its reader does, in terminals and a browser.
import { expect } from '@jest/globals';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { Page } from 'playwright-core';
import { OTHER_PROCESSES, until } from '../../../scripts/until.ts';
import { patternOf } from './readme-commands.ts';

export type Step = { readonly command: string; readonly output: RegExp };
export type Terminal = AsyncDisposable & { stop(signal: NodeJS.Signals): Promise<void> };

/** The numbers that differ between runs. All others must be as the tutorial shows them. */
const VARYING =
  /(?<=(?:added|bought|out|limited|fence|(?:mug|postcard)\\: \+sold) \+|counters\\-)\d+|HASH/g;

/** Returns the commands of one part, after `adapt` has changed its text. */
export function tutorialSteps(part: 1 | 2, adapt = (text: string) => text): Step[] {
  const text = readFileSync('docs/start/tutorial.md', 'utf8').split(/^## Part /m)[part] ?? '';
  const blocks = [...adapt(text).matchAll(/^```\w+\n([^]*?)^```$/gm)].map(([, body = '']) => body);
  expect(blocks.filter((block) => !block.startsWith('$ '))).toEqual([]);
  const [, ...steps] = blocks.join('').replaceAll('\\\n', '').split(/^\$ /m);
  return steps.map((step) => {
    const [command = '', ...lines] = step.trimEnd().split('\n');
    const pattern = lines
      .filter((line) => line !== '...')
      .map(patternOf)
      .join('[^]*');
    return { command, output: new RegExp(pattern.replaceAll(VARYING, '\\w+'), 'm') };
  });
}

/** Starts a command that keeps running, and waits for its output. Disposal presses Ctrl-C. */
export async function openTerminal(
  { command, output }: Step,
  env: NodeJS.ProcessEnv,
): Promise<Terminal> {
  const child = spawn('bash', ['-c', command], { env: { ...process.env, ...env }, detached: true });
  const closed = once(child, 'close');
  const isRunning = (): boolean => child.exitCode === null && child.signalCode === null;
  const stop = async (signal: NodeJS.Signals): Promise<void> => {
    if (child.pid !== undefined && isRunning()) process.kill(-child.pid, signal);
    await closed;
  };
  let printed = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (chunk: Buffer) => (printed += chunk.toString()));
  }
  try {
    await until(() => output.test(printed) || !isRunning(), `${command} runs`, OTHER_PROCESSES);
    expect(printed).toMatch(output);
  } catch (cause) {
    await stop('SIGTERM');
    throw new Error(`${command} printed:\n${printed}`, { cause });
  }
  return { stop, [Symbol.asyncDispose]: () => stop('SIGINT') };
}

/** Buys as ada on the shop's page, and returns the shop's message. */
export async function buyInBrowser(page: Page, item: string): Promise<string> {
  await page.getByLabel('Your name').fill('ada');
  const button = page.getByRole('button', { name: `Buy a ${item}` });
  await Promise.all([page.waitForEvent('load'), button.click()]);
  return page.getByRole('status').innerText();
}
