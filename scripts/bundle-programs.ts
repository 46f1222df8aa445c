import { build, type BuildOptions, type Format } from 'esbuild';
import { cpSync, globSync, renameSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';

type Program = {
  readonly entry: string;
  /**
   * ESM allows top-level await; CommonJS starts faster because Node loads fewer internal modules.
   */
  readonly format: Extract<Format, 'cjs' | 'esm'>;
  /** Glob of the files that the program reads at run time. They are copied next to the bundle. */
  readonly assets?: string;
};

const PROGRAMS = {
  'atomic-server': {
    entry: 'server/main.ts',
    format: 'cjs',
    assets: 'server/http/*.{css,html,js}',
  },
  atomic: { entry: 'server/cli/main.ts', format: 'esm' },
  'atomic-operator': { entry: 'operator/main.ts', format: 'esm' },
} as const satisfies Readonly<Record<string, Program>>;

const NAMES = ['atomic-server', 'atomic', 'atomic-operator'] as const;

/** Packages that cannot be bundled because they read files from their own folders. */
const EXTERNAL_PACKAGES = ['grpc-health-check', '@grpc/reflection', '@grpc/proto-loader'];

/** Code prepended to a bundle: CommonJS needs `import.meta.url`, and ESM needs `require`. */
const BANNERS = {
  // esbuild puts its own "use strict" after the banner, where the directive has no effect.
  cjs: '"use strict"; const urlOfBundle = require("node:url").pathToFileURL(__filename).href;',
  esm: 'import { createRequire as createRequireOfBundle } from "node:module"; const require = createRequireOfBundle(import.meta.url);',
};

/** Returns the paths of the bundled programs. */
export function programFiles(): readonly string[] {
  return NAMES.map((name) => fileOf(name, 'dist'));
}

function fileOf(name: keyof typeof PROGRAMS, root: string): string {
  return join(root, name, PROGRAMS[name].format === 'cjs' ? 'main.cjs' : 'main.js');
}

/**
 * Bundles a program into one file and resolves with its path. A bundle loads in half the time of
 * separate modules, which shortens server restarts and CLI commands.
 */
export async function bundleProgram(name: keyof typeof PROGRAMS, root = 'dist'): Promise<string> {
  const { entry, format, assets }: Program = PROGRAMS[name];
  const outfile = fileOf(name, root);
  await bundle({
    entryPoints: [entry],
    outfile,
    format,
    external: EXTERNAL_PACKAGES,
    ...(format === 'cjs' && { define: { 'import.meta.url': 'urlOfBundle' } }),
  });
  if (assets !== undefined) copyAssets(assets, dirname(outfile));
  return outfile;
}

/** Bundles a program and its dependencies, except those in `external`, into one file. */
export async function bundle(
  options: BuildOptions & { readonly outfile: string; readonly format: Program['format'] },
): Promise<void> {
  const { outfile, format } = options;
  await build({
    platform: 'node',
    target: 'node22',
    logLevel: 'warning',
    bundle: true,
    ...options,
    outfile: temporary(outfile),
    banner: { js: BANNERS[format] },
  });
  renameSync(temporary(outfile), outfile);
}

function copyAssets(assets: string, folder: string): void {
  for (const asset of globSync(assets)) copy(asset, join(folder, basename(asset)));
  // gRPC reflection loads these from ../proto, relative to the bundle.
  for (const file of globSync('proto/**/*.proto')) copy(file, join(dirname(folder), file));
}

/** Copies a file atomically, because a running program may be reading the destination. */
function copy(from: string, to: string): void {
  cpSync(from, temporary(to));
  renameSync(temporary(to), to);
}

function temporary(file: string): string {
  return `${file}.${String(process.pid)}`;
}

export async function bundleAllPrograms(): Promise<void> {
  for (const name of NAMES) await bundleProgram(name);
}
