// Bundles the kubectl plugin into dist/kubectl-atomic, a single executable that needs only Node.
import { chmodSync } from 'node:fs';
import { packageVersion } from '../common/process/version.ts';
import { bundle } from './bundle-programs.ts';

const OUTPUT = 'dist/kubectl-atomic';

await bundle({
  entryPoints: ['operator/plugin/main.ts'],
  outfile: OUTPUT,
  format: 'esm',
  define: { BUNDLED_VERSION: JSON.stringify(packageVersion()) },
});
chmodSync(OUTPUT, 0o755);
console.log(OUTPUT);
