// Builds the files that are published, in dist/; development runs the sources.
import { spawnSync } from 'node:child_process';
import { appendFileSync, chmodSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { Command } from 'commander';
import { packageVersion } from '../common/process/version.ts';
import { bundle, bundleAllPrograms } from './bundle-programs.ts';
import { buildImageFiles, IMAGE_FILES_FOLDER } from './image-files.ts';
import { NOTICES_FILE, thirdPartyNotices } from './third-party-notices.ts';

const PLUGIN = 'dist/kubectl-atomic';
const TESTING = 'dist/server/testing';

const program = new Command('npm run build --').showHelpAfterError();

program
  .description('Without a command, replace dist/ with the compiled npm package.')
  .action(async () => {
    rmSync('dist', { recursive: true, force: true });
    const { status } = spawnSync('tsc', ['-p', 'tsconfig.build.json'], { stdio: 'inherit' });
    if (status === 0) {
      const inputs = [...(await bundleAllPrograms()), ...(await convertTestingEntry())];
      writeFileSync(`dist/${NOTICES_FILE}`, thirdPartyNotices(inputs));
    }
    process.exitCode = status ?? 1;
  });

program
  .command('plugin')
  .description(`Bundle the kubectl plugin into ${PLUGIN}, an executable that needs only Node.`)
  .action(async () => {
    const inputs = await bundle({
      entryPoints: ['operator/plugin/main.ts'],
      outfile: PLUGIN,
      format: 'esm',
      define: { BUNDLED_VERSION: JSON.stringify(packageVersion()) },
    });
    // The plugin is distributed as one file, so the notices are comments at its end.
    appendFileSync(PLUGIN, thirdPartyNotices(inputs).replaceAll(/^(?=.)/gm, '// '));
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

/**
 * Makes `atomicraft/testing` CommonJS, because Jest loads no ES module by default. Resolves with the
 * paths of the input files.
 */
async function convertTestingEntry(): Promise<readonly string[]> {
  const inputs = await bundle({
    entryPoints: [`${TESTING}.js`],
    outfile: `${TESTING}.cjs`,
    format: 'cjs',
    define: { 'import.meta.url': 'urlOfBundle' },
  });
  rmSync(`${TESTING}.js`);
  renameSync(`${TESTING}.d.ts`, `${TESTING}.d.cts`);
  return inputs;
}

await program.parseAsync();
