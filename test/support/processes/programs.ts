import { env } from 'node:process';

/**
 * Makes the V8 of a server under Jest optimize only very hot functions. Most of these processes live for
 * seconds, in which compiling costs more processor time than it saves. The benchmark and the fault
 * tests run a server as users do.
 */
export const TEST_NODE_FLAGS: readonly string[] =
  env['TEST_BUNDLES'] === undefined
    ? []
    : ['--invocation-count-for-maglev=5000', '--invocation-count-for-turbofan=30000'];

/**
 * Returns the file to run for a program, given the path of its entry point from the project root.
 * Under Jest that is the bundle that scripts/jest-setup.mjs built for this run, which starts with
 * half the CPU time. Elsewhere, and for programs without a bundle, it is the entry point itself.
 */
export function programFile(entryPoint: string): string {
  const bundles = JSON.parse(env['TEST_BUNDLES'] ?? '{}') as Readonly<Record<string, string>>;
  return bundles[entryPoint] ?? entryPoint;
}
