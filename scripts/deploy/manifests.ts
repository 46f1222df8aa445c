import { accessSync, constants, existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { referenceText, type ImageReference } from './image-reference.ts';
import { explain } from './terminal.ts';

const TEMPLATE = resolve(import.meta.dirname, '../../deploy/operator.yaml');
const PLACEHOLDER_IMAGE = /registry\.invalid\/atomicraft:[\w.-]+/g;

/** @throws Error if `writeManifests` could not write `file`. */
export function checkManifestsFile(file: string): void {
  try {
    if (file === TEMPLATE) throw new Error('it is the template of the manifests');
    if (existsSync(file) && statSync(file).isDirectory()) throw new Error('it is a folder');
    accessSync(existsSync(file) ? file : dirname(file), constants.W_OK);
  } catch (error) {
    explain(`write ${file}`, 'Pass another file to --manifests.')(error);
  }
}

/** Writes deploy/operator.yaml with a real image. It needs no Helm. */
export function writeManifests(file: string, image: ImageReference): void {
  const objects = readFileSync(TEMPLATE, 'utf8').replace(/^(#.*\n)+/, '');
  const header = '# Written by `npm run deploy`. Apply it with kubectl apply --server-side.\n';
  writeFileSync(file, header + objects.replaceAll(PLACEHOLDER_IMAGE, referenceText(image)));
}
