// Builds the files that are published, in dist/; development runs the sources.
import { spawnSync } from 'node:child_process';
import { chmodSync, renameSync, rmSync } from 'node:fs';
import { Command } from 'commander';
import { packageVersion } from '../common/process/version.ts';
import { bundle, bundleAllPrograms } from './bundle-programs.ts';
import { buildImageFiles, IMAGE_FILES_FOLDER } from './image-files.ts';

const PLUGIN = 'dist/kubectl-atomic';
const TESTING = 'dist/server/testing';

const program = new Command('npm run build --').showHelpAfterError();

program
  .description('Without a command, replace dist/ with the compiled npm package.')
  .action(async () => {
    rmSync('dist', { recursive: true, force: true });
    const { status } = spawnSync('tsc', ['-p', 'tsconfig.build.json'], { stdio: 'inherit' });
    if (status === 0) {
      await bundleAllPrograms();
      await convertTestingEntry();
    }
    process.exitCode = status ?? 1;
  });

program
  .command('plugin')
  .description(`Bundle the kubectl plugin into ${PLUGIN}, an executable that needs only Node.`)
  .action(async () => {
    await bundle({
      entryPoints: ['operator/plugin/main.ts'],
      outfile: PLUGIN,
      format: 'esm',
      define: { BUNDLED_VERSION: JSON.stringify(packageVersion()) },
    });
    chmodSync(PLUGIN, 0o755);
    console.log(PLUGIN);
  });

program
  .command('image-files')
  .description('Write the files that the target "prebuilt" of deploy/Dockerfile copies.')
  .action(async () => {
    await buildImageFiles();
    console.log(IMAGE_FILES_FOLDER);
  });

/** Makes `atomicraft/testing` CommonJS, because Jest loads no ES module by default. */
async function convertTestingEntry(): Promise<void> {
  await bundle({
    entryPoints: [`${TESTING}.js`],
    outfile: `${TESTING}.cjs`,
    format: 'cjs',
    define: { 'import.meta.url': 'urlOfBundle' },
  });
  rmSync(`${TESTING}.js`);
  renameSync(`${TESTING}.d.ts`, `${TESTING}.d.cts`);
}

await program.parseAsync();
