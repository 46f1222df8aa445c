// Installs the missing packages at the start of an npm script: node scripts/install.mjs [--omit=dev]
//
// Plain JavaScript and built-in modules only, because it runs in a fresh clone, and must tell an old
// Node what is needed. A `pre` script would not do, because npm skips it with `ignore-scripts`.
import { readFileSync } from 'node:fs';

try {
  const { engines } = JSON.parse(readFileSync(new URL('../package.json', import.meta.url), 'utf8'));
  const needed = engines.node.replace('>=', '');
  const { node } = process.versions;
  if (node.localeCompare(needed, 'en', { numeric: true }) < 0) {
    throw new Error(`Node ${node} is too old: install Node ${needed} or newer`);
  }
  // Imported after the version check, because an older Node cannot load it.
  const { installPackages } = await import('./install/packages.mjs');
  await installPackages({ dev: !process.argv.includes('--omit=dev') });
} catch (error) {
  console.error(`atomicraft: ${error.message}`);
  process.exitCode = 1;
}
