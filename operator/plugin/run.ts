import { argv } from 'node:process';
import { runPlugin } from './command-line.ts';
import { connectTo } from './kube/connection.ts';
import { processTerminal } from './io/terminal.ts';
import { flushAndExit } from '../../common/process/process-output.ts';

/** Runs the plugin and exits the process. */
export async function run(version: string): Promise<never> {
  await runPlugin(argv.slice(2), { terminal: processTerminal(), connect: connectTo, version });
  return flushAndExit();
}
