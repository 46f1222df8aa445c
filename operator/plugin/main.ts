#!/usr/bin/env node
import { checkNodeVersion } from '../../common/process/node-version.ts';
import { packageVersion } from '../../common/process/version.ts';

/** Defined by the bundler, because the single-file plugin has no package.json beside it. */
declare const BUNDLED_VERSION: string | undefined;

checkNodeVersion('kubectl atomic', 2);

// Imported after the version check, because older Node versions cannot load it.
const { run } = await import('./run.ts');
await run(typeof BUNDLED_VERSION === 'string' ? BUNDLED_VERSION : packageVersion());
