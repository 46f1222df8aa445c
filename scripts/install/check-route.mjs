// npm runs this before it builds the package. For a global installation from Git, npm 11 links the
// commands to its temporary clone, deletes that clone, and reports success.
import { realpathSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

const { npm_config_global, npm_config_location, npm_config_cache: cache } = process.env;
const isGlobal = npm_config_global === 'true' || npm_config_location === 'global';

if (
  isGlobal &&
  cache !== undefined &&
  fileURLToPath(import.meta.url).startsWith(realpathSync(cache))
) {
  console.error(
    'atomicraft: npm cannot install this package globally from Git. Pack it first: ' +
      'npm install --global "$(npm pack --silent --allow-git=all git+URL)"',
  );
  process.exitCode = 1;
}
