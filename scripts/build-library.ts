// Compiles a library package to FOLDER/dist: node scripts/build-library.ts FOLDER
//
// The code is compiled once, as CommonJS, and each ES module entry point re-exports it. A program
// that both imports and requires the package then has one copy of each class, so `instanceof` works.
import { spawnSync } from 'node:child_process';
import { copyFileSync, globSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { NOTICES_FILE, thirdPartyNotices } from './third-party-notices.ts';

type Files = { readonly types: string; readonly default: string };
type Manifest = { readonly exports: Record<string, Record<'import' | 'require', Files>> };

const [, , folder = ''] = process.argv;
const manifest = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as Manifest;
const output = join(folder, 'dist');

rmSync(output, { recursive: true, force: true });
const project = join(folder, 'tsconfig.build.json');
const { status } = spawnSync('tsc', ['-p', project], { stdio: 'inherit' });
if (status === 0) {
  writeFileSync(join(output, 'package.json'), '{ "type": "commonjs" }\n');
  for (const entry of Object.values(manifest.exports)) {
    const code = `export * from './${posix.relative('dist', entry.require.default)}';\n`;
    writeFileSync(join(folder, entry.import.default), code);
    writeFileSync(join(folder, entry.import.types), code);
  }
  copyFileSync('LICENSE', join(folder, 'LICENSE'));
  // A library bundles no package, but may have code that is generated from others' protocol files.
  const generated = globSync(`${output}/proto/gen/{google,health}/**/*.js`);
  if (generated.length > 0) writeFileSync(join(output, NOTICES_FILE), thirdPartyNotices(generated));
}
process.exitCode = status ?? 1;
