import { argv, exit, stderr, stdout } from 'node:process';
import { runPlugin } from './command-line.ts';
import { connectTo } from './kube/connection.ts';
import { processTerminal } from './io/terminal.ts';

/** The whole program: ends the process when it is done. */
export async function run(version: string): Promise<never> {
  await runPlugin(argv.slice(2), { terminal: processTerminal(), connect: connectTo, version });
  // Connections that are kept for further requests would keep the process.
  for (const stream of [stdout, stderr]) {
    await new Promise<void>((resolve) => {
      stream.write('', () => {
        resolve();
      });
    });
  }
  return exit();
}
