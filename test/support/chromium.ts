import { chromium, type Browser } from 'playwright-core';
import { chromiumPath } from './requires.ts';

const CHROMIUM_FLAGS = [
  '--no-sandbox',
  '--disable-gpu',
  '--disable-quic',
  '--no-first-run',
  '--no-proxy-server',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
];

/** Starts the installed Chromium without a window. */
export function launchChromium(executablePath = chromiumPath()): Promise<Browser> {
  if (executablePath === undefined) throw new Error('install Chromium, or set CHROMIUM_PATH');
  return chromium.launch({ executablePath, args: CHROMIUM_FLAGS });
}
