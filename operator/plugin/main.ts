#!/usr/bin/env node
import { exit, stderr, versions } from 'node:process';
import { packageVersion } from '../../server/version.ts';

/** Defined by the bundler, because the single-file plugin has no package.json beside it. */
declare const BUNDLED_VERSION: string | undefined;

const [major = 0, minor = 0] = versions.node.split('.').map(Number);
if (major < 22 || (major === 22 && minor < 19)) {
  stderr.write(`kubectl atomic needs Node 22.19 or newer; this is Node ${versions.node}\n`);
  exit(2);
}

// Imported after the version check, because older Node versions cannot load it.
const { run } = await import('./run.ts');
await run(typeof BUNDLED_VERSION === 'string' ? BUNDLED_VERSION : packageVersion());
