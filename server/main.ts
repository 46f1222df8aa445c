#!/usr/bin/env node
import { relaunchWith } from '../common/process/launch.ts';
import { checkNodeVersion } from '../common/process/node-version.ts';
import { engineFlags } from './startup/engine-flags.ts';

checkNodeVersion('atomic-server', 1);
relaunchWith(engineFlags(process.constrainedMemory()));

// Imported last, so that only the relaunched process loads the server.
void import('./startup/server-process.ts').then(({ runServerProcess }) =>
  runServerProcess(process.argv.slice(2)),
);
