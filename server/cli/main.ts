#!/usr/bin/env node
import { relaunchWith } from '../../common/process/launch.ts';
import { checkNodeVersion } from '../../common/process/node-version.ts';
import { flushAndExit } from '../../common/process/process-output.ts';

checkNodeVersion('atomic', 2);
// V8's default would double the memory of a copy, which may share the limit of a member's pod.
if (process.argv[2]?.toLowerCase() === 'copy') relaunchWith(['--max-semi-space-size=16']);

// Imported after the version check, because older versions of Node cannot load it.
const { runCommandLine } = await import('./command-line.ts');

await runCommandLine(process.argv.slice(2));
// Flush and exit explicitly: a pending connection attempt could keep the process alive for minutes.
await flushAndExit();
