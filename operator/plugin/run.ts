import { argv, exit, stderr, stdout } from 'node:process';
import { runPlugin } from './command-line.ts';
import { connectTo } from './kube/connection.ts';
import { processTerminal } from './io/terminal.ts';

/** Runs the plugin and exits the process. */
export async function run(version: string): Promise<never> {
  await runPlugin(argv.slice(2), { terminal: processTerminal(), connect: connectTo, version });
  // Keep-alive connections would keep the process running, so flush the output and exit.
  for (const stream of [stdout, stderr]) {
    await new Promise<void>((resolve) => {
      stream.write('', () => {
        resolve();
      });
    });
  }
  return exit();
}
