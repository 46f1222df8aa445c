// npm runs this before it builds the package. For a global installation from Git, npm 11 links the
// commands to its temporary clone, deletes that clone, and reports success.
import { root } from './paths.mjs';

const { npm_config_global: isGlobal, npm_config_cache: cache } = process.env;

if (isGlobal === 'true' && cache !== undefined && root.startsWith(cache)) {
  console.error(
    'atomicraft: npm cannot install this package globally from Git. Pack it first: ' +
      'npm install --global "$(npm pack --silent git+URL)"',
  );
  process.exitCode = 1;
}
