#!/usr/bin/env node
import { checkNodeVersion } from '../../common/process/node-version.ts';
import { flushAndExit } from '../../common/process/process-output.ts';

checkNodeVersion('atomic', 2);

// Imported after the version check, because older versions of Node cannot load it.
const { runCommandLine } = await import('./command-line.ts');

await runCommandLine(process.argv.slice(2));
// Flush and exit explicitly: a pending connection attempt could keep the process alive for minutes.
await flushAndExit();
