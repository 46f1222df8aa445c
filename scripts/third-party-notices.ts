import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join, relative, resolve } from 'node:path';
import { z } from 'zod';

export const NOTICES_FILE = 'THIRD-PARTY-NOTICES';

const PACKAGE_FOLDER = /^.*node_modules\/(@[^/]+\/)?[^/]+/;
const NOTICE_FILE = /^((un)?licen[cs]e|copying|copyright|notice|third.?party)/i;
const SOURCE_FILE = /\.([cm]?[jt]s|css|proto)$/;
/** A block comment, or consecutive line comments, at the start of a line. */
const COMMENT = /^[ \t]*\/\*[^]*?\*\/|(^[ \t]*\/\/.*\r?\n)+/gm;
const LEGAL_TERM = /copyright|©|\(c\) \d{4}|@license|\bMIT\b|\bApache-2/i;
const INTRODUCTION = 'This distribution of Atomicraft includes the following software.\n';
const SEPARATOR = `\n${'-'.repeat(80)}\n`;
/** For packages that name this licence but lack its text, which is also ours. */
const APACHE_LICENSE = readFileSync(new URL('../LICENSE', import.meta.url), 'utf8');
/** For packages that name this licence but lack its text, such as @bomb.sh/tab. */
const MIT_TERMS = readFileSync(new URL('licenses/mit-terms.txt', import.meta.url), 'utf8');

/**
 * Software that was compiled or generated into the files that match `within`, without its licence.
 * The texts are in scripts/licenses.
 */
const EMBEDDED = [
  { name: 'Lua', license: 'MIT', within: /\/lua\.wasm$/ },
  { name: 'Emscripten', license: 'MIT', within: /\/lua\.wasm$/ },
  { name: 'musl', license: 'MIT AND SunPro', within: /\/lua\.wasm$/ },
  { name: 'llhttp', license: 'MIT', within: /undici\/lib\/llhttp\// },
  { name: 'protobuf', license: 'BSD-3-Clause', within: /proto\/gen\/(google|descriptors)/ },
  { name: 'grpc-health', license: 'Apache-2.0', within: /proto\/gen\/(health|descriptors)/ },
] as const;

/** These packages are published as bundles, so our bundler never sees their dependencies' files. */
const PREBUNDLED_PACKAGES: ReadonlySet<string> = new Set(['@so-ric/colorspace']);

const Manifest = z.object({
  name: z.string(),
  version: z.string(),
  license: z.string().default('see below'),
  dependencies: z.record(z.string(), z.string()).default({}),
});

/**
 * Returns the names and licence texts of the third-party software in `inputs`, which are paths
 * relative to the project's root.
 */
export function thirdPartyNotices(inputs: readonly string[]): string {
  const files = [...new Set(inputs.map((file) => file.replaceAll('\\', '/')))].sort();
  const filesByFolder = Map.groupBy(files, (file) => PACKAGE_FOLDER.exec(file)?.[0]);
  const folders = [...filesByFolder.keys()].filter((folder) => folder !== undefined);
  const inlined = folders
    .filter((folder) => PREBUNDLED_PACKAGES.has(manifestOf(folder).name))
    .flatMap(dependencyFolders);
  const notices = new Set([
    ...[...folders, ...inlined].map((folder) => packageNotice(folder, filesByFolder.get(folder))),
    ...EMBEDDED.filter(({ within }) => files.some((file) => within.test(file))).map(embeddedNotice),
  ]);
  return [INTRODUCTION, ...[...notices].sort()].join(SEPARATOR);
}

function manifestOf(folder: string): z.infer<typeof Manifest> {
  return Manifest.parse(JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')));
}

/** Returns the folders of a package's direct and indirect dependencies. */
function dependencyFolders(folder: string): string[] {
  const require = createRequire(resolve(folder, 'package.json'));
  return Object.keys(manifestOf(folder).dependencies).flatMap((name) => {
    const parent = require.resolve.paths(name)?.find((path) => existsSync(join(path, name)));
    if (parent === undefined) throw new Error(`${folder} lacks its dependency ${name}; run npm ci`);
    const dependency = relative('.', join(parent, name));
    return [dependency, ...dependencyFolders(dependency)];
  });
}

function embeddedNotice({ name, license }: (typeof EMBEDDED)[number]): string {
  const file = new URL(`licenses/${name.toLowerCase()}.txt`, import.meta.url);
  return `${name} (embedded), licence: ${license}\n\n${readFileSync(file, 'utf8')}`;
}

function packageNotice(folder: string, files: readonly string[] = []): string {
  const { name, version, license } = manifestOf(folder);
  const texts = noticeFiles(folder).map(
    (file) => `${relative(folder, file)}:\n\n${readFileSync(file, 'utf8')}`,
  );
  if (texts.length === 0 && license.includes('Apache-2.0')) texts.push(APACHE_LICENSE);
  if (texts.length === 0 && license === 'MIT') {
    texts.push(`By the authors of ${name}.\n`, MIT_TERMS);
  }
  return [`${name} ${version}, licence: ${license}\n`, ...texts, ...legalComments(files)].join(
    '\n',
  );
}

/** Includes subfolders, where packages keep the licences of the code that they have copied. */
function noticeFiles(folder: string): string[] {
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    const path = join(folder, entry.name);
    if (entry.isDirectory()) return entry.name === 'node_modules' ? [] : noticeFiles(path);
    return NOTICE_FILE.test(entry.name) ? [path] : [];
  });
}

/** Some authors and licences are named only in source comments, which bundling removes. */
function legalComments(files: readonly string[]): ReadonlySet<string> {
  const comments = files
    .filter((file) => SOURCE_FILE.test(file))
    .flatMap((file) => readFileSync(file, 'utf8').match(COMMENT) ?? [])
    .filter((comment) => LEGAL_TERM.test(comment) && !comment.includes('sourceMappingURL='));
  return new Set(comments.map((comment) => `${comment.trimEnd()}\n`));
}
