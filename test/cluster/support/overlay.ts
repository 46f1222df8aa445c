import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';

const PROJECT = resolve(import.meta.dirname, '../../..');

/**
 * Writes the kustomization of docs/guides/gitops.md with this image to a temporary folder, next to
 * the manifests with the image name that the guide uses.
 */
export function overlay(image: {
  readonly repository: string;
  readonly tag: string;
}): Disposable & { readonly path: string } {
  const read = (file: string): string => readFileSync(join(PROJECT, file), 'utf8');
  const [example = ''] = /^# kustomization\.yaml\n[^`]+/m.exec(read('docs/guides/gitops.md')) ?? [];
  const kustomization = example
    .replace(/(?<=newName: ).*/, image.repository)
    .replace(/(?<=newTag: ).*/, JSON.stringify(image.tag));
  const manifests = read('deploy/operator.yaml').replaceAll(
    'registry.invalid/atomicraft',
    'HOST/NAME',
  );
  const path = mkdtempSync(join(tmpdir(), 'overlay-'));
  writeFileSync(join(path, 'kustomization.yaml'), kustomization);
  writeFileSync(join(path, 'operator.yaml'), manifests);
  return {
    path,
    [Symbol.dispose]: () => {
      rmSync(path, { recursive: true, force: true });
    },
  };
}
