import { join } from 'node:path';
import { env } from 'node:process';

/** Node's flags for a server under Jest. The benchmark and the fault tests run it as users do. */
export const TEST_NODE_FLAGS: readonly string[] =
  env['TEST_BUNDLES'] === undefined
    ? []
    : ['--require', join(import.meta.dirname, '../../../scripts/late-optimization.cjs')];

/**
 * Returns the file to run for a program, given the path of its entry point from the project root.
 * Under Jest that is the bundle that scripts/jest-setup.mjs built for this run, which starts with
 * half the CPU time. Elsewhere, and for programs without a bundle, it is the entry point itself.
 */
export function programFile(entryPoint: string): string {
  const bundles = JSON.parse(env['TEST_BUNDLES'] ?? '{}') as Readonly<Record<string, string>>;
  return bundles[entryPoint] ?? entryPoint;
}
