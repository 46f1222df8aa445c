import { join, resolve } from 'node:path';
import { buildGoProgram } from './go-program.ts';

/** Builds the program that contains etcd and the Go clients, and resolves with its path. */
export function buildPeers(print: (line: string) => void): Promise<string> {
  const source = join(import.meta.dirname, '../peers');
  const folder = resolve(import.meta.dirname, '../../../.cache/bench');
  const imports = [resolve(import.meta.dirname, '../../../client/go')];
  return buildGoProgram({ name: 'peers', source, imports, folder }, print);
}
