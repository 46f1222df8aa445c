// Installs the missing packages at the start of an npm script: node scripts/install.mjs [--omit=dev]
//
// Plain JavaScript and built-in modules only, because it runs in a fresh clone, on Node 20.20 or newer.
// The packages include the pinned Node, which npm then puts first in the script's PATH.
// A `pre` script would not do, because npm skips it for users who set `ignore-scripts`.
import { installPackages } from './install/packages.mjs';
import { checkNode, selectNode } from './install/pinned-node.mjs';

try {
  checkNode();
  await installPackages({ dev: !process.argv.includes('--omit=dev') });
  selectNode();
} catch (error) {
  console.error(`atomicraft: ${error.message}`);
  process.exitCode = 1;
}
