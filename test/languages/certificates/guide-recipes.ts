// The recipes for certificates in docs/guides/kubernetes-security.md.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TlsParts } from '../../../common/security/tls-identity.ts';
import { run } from '../programs.ts';

/** Returns the first code block that contains `text`. @throws Error if there is none. */
export function guideBlock(language: string, text: string): string {
  const blocks = readFileSync('docs/guides/kubernetes-security.md', 'utf8').split('```');
  const block = blocks.find((one) => one.startsWith(`${language}\n`) && one.includes(text));
  if (block === undefined) throw new Error(`the guide has no ${language} block with ${text}`);
  return block.slice(language.length);
}

/** Runs a recipe without its kubectl commands, and returns the files that it has written. */
export async function runOpenSsl(cwd: string, script: string): Promise<TlsParts> {
  await run('bash', ['-ec', `kubectl() { :; }\n${script}`], { cwd });
  const read = (name: string) => readFileSync(join(cwd, name), 'utf8');
  return { cert: read('tls.crt'), key: read('tls.key'), ca: read('ca.crt') };
}
