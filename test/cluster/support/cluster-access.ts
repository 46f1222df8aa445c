import { join } from 'node:path';
import { CONTROL_PLANE_NAMESPACE } from '../../../scripts/local-kubernetes/addresses.ts';
import { isolatedEnvironment } from '../../../scripts/local-kubernetes/clients.ts';
import { runningPrograms } from '../../../scripts/local-kubernetes/test-cluster.ts';
import { run } from '../../../scripts/local-kubernetes/command.ts';
import { inNamespace } from '../../../scripts/local-kubernetes/network.ts';

/** The kubeconfig of the user's cluster, or undefined if the tests run on the test cluster. */
export const externalKubeconfig = process.env['KUBECONFIG'];

/** Returns the command line and environment with which `command` can reach the cluster. */
export function withClusterAccess(command: readonly string[]): {
  readonly command: readonly string[];
  readonly env: Readonly<Record<string, string | undefined>>;
} {
  if (externalKubeconfig !== undefined) return { command, env: { KUBECONFIG: externalKubeconfig } };
  return {
    command: inNamespace(CONTROL_PLANE_NAMESPACE, command),
    env: isolatedEnvironment(),
  };
}

/**
 * Returns the path of one of the test cluster's programs, or just its name for an external cluster.
 */
export function program(name: string): string {
  if (externalKubeconfig !== undefined) return name;
  const programs = runningPrograms();
  if (programs === undefined) {
    throw new Error(
      'no test cluster is running; use npm run test:cluster, or start one with npm run cluster -- up',
    );
  }
  return join(programs, name);
}

/** Runs a command with access to the cluster and resolves with its trimmed output. */
export async function runInCluster(command: readonly string[], input?: string): Promise<string> {
  const { command: wrapped, env } = withClusterAccess(command);
  const [first = '', ...args] = wrapped;
  const output = await run(first, args, {
    env,
    ...(input === undefined ? {} : { input }),
  });
  return output.trim();
}
