import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';

const PACKAGE_FOLDER = /^.*node_modules\/(@[^/]+\/)?[^/]+/;
const NOTICE_FILE = /^((un)?licen[cs]e|copying|notice)/i;
const COPYRIGHT_HEADER = /^\/\/ Copyright.*\n(\/\/.*\n)*/m;
const INTRODUCTION = 'The programs in this image include the following packages.\n';
const SEPARATOR = `\n${'-'.repeat(80)}\n`;
/** For packages of the AWS SDK that name this licence but lack its text, which is also ours. */
const APACHE_LICENSE = readFileSync(new URL('../LICENSE', import.meta.url), 'utf8');
/** For packages that name this licence but lack its text, such as @bomb.sh/tab. */
const MIT_TERMS = readFileSync(new URL('licenses/mit-terms.txt', import.meta.url), 'utf8');

const Manifest = z.object({
  name: z.string(),
  version: z.string(),
  license: z.string().default('see below'),
});

/** Returns the name, version and licence texts of each npm package that contains one of `files`. */
export function thirdPartyNotices(files: readonly string[]): string {
  const folders = new Set(files.flatMap((file) => packageFolderOf(file) ?? []));
  const notices = [...folders].map((folder) => noticeOf(folder, files));
  return [INTRODUCTION, ...notices.sort()].join(SEPARATOR);
}

function packageFolderOf(file: string): string | undefined {
  return PACKAGE_FOLDER.exec(file.replaceAll('\\', '/'))?.[0];
}

function noticeOf(folder: string, files: readonly string[]): string {
  const read = (file: string): string => readFileSync(join(folder, file), 'utf8');
  const { name, version, license } = Manifest.parse(JSON.parse(read('package.json')));
  const noticeFiles = readdirSync(folder).filter((file) => NOTICE_FILE.test(file));
  const texts = noticeFiles.length > 0 ? noticeFiles.map(read) : copyrightHeaders(folder, files);
  if (texts.length === 0 && license === 'Apache-2.0') texts.push(APACHE_LICENSE);
  if (texts.length === 0 && license === 'MIT')
    texts.push(`By the authors of ${name}.\n`, MIT_TERMS);
  return [`${name} ${version}, licence: ${license}\n`, ...texts].join('\n');
}

/** Some packages state their licence only in source comments, which bundling removes. */
function copyrightHeaders(folder: string, files: readonly string[]): string[] {
  const headers = files
    .filter((file) => packageFolderOf(file) === folder)
    .flatMap((file) => COPYRIGHT_HEADER.exec(readFileSync(file, 'utf8'))?.[0] ?? []);
  return [...new Set(headers)];
}
