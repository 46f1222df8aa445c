import { build, type BuildOptions, type Format } from 'esbuild';
import { cpSync, globSync, renameSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';

type Program = {
  readonly entry: string;
  /** Modules of the newer kind may wait at their top; those of the older load less of Node. */
  readonly format: Extract<Format, 'cjs' | 'esm'>;
  /** Files that the program reads, which it then finds beside it. */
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

/** They read files of their own packages. */
const APART = ['grpc-health-check', '@grpc/reflection', '@grpc/proto-loader'];

/** What modules of one kind lack of the other. */
const MISSING = {
  // The bundler's own directive comes behind this line, where it means nothing.
  cjs: '"use strict"; const urlOfBundle = require("node:url").pathToFileURL(__filename).href;',
  esm: 'import { createRequire as createRequireOfBundle } from "node:module"; const require = createRequireOfBundle(import.meta.url);',
};

/** Where the programs are once they are made. */
export function programFiles(): readonly string[] {
  return NAMES.map(fileOf);
}

function fileOf(name: keyof typeof PROGRAMS): string {
  return join('dist', name, PROGRAMS[name].format === 'cjs' ? 'main.cjs' : 'main.js');
}

/**
 * Makes a program one file, and resolves with its path. A server that starts serves nobody
 * until its modules are loaded, and a command is waited for: from files of their own it takes twice as long.
 */
export async function bundleProgram(name: keyof typeof PROGRAMS): Promise<string> {
  const { entry, format, assets }: Program = PROGRAMS[name];
  const outfile = fileOf(name);
  await bundle({
    entryPoints: [entry],
    outfile,
    format,
    external: APART,
    ...(format === 'cjs' && { define: { 'import.meta.url': 'urlOfBundle' } }),
  });
  if (assets !== undefined) copyAssets(assets, dirname(outfile));
  return outfile;
}

/** Puts a program and all its packages, but those that are `external`, into one file. */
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
    banner: { js: MISSING[format] },
  });
  renameSync(temporary(outfile), outfile);
}

function copyAssets(assets: string, folder: string): void {
  for (const asset of globSync(assets)) copy(asset, join(folder, basename(asset)));
  // For gRPC reflection, which looks beside its folder.
  for (const file of globSync('proto/**/*.proto')) copy(file, join('dist', file));
}

/** What runs already from there must never find half a file. */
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
