import { delimiter, join } from 'node:path';
import { CONTROL_PLANE_NAMESPACE } from './addresses.ts';
import { run, type CommandOptions } from './command.ts';
import { inNamespace } from './network.ts';
import { ADMIN_KUBECONFIG, PROGRAMS_FOLDER, RUN_FOLDER } from './paths.ts';

export type ClientName = 'kubectl' | 'helm';

/** Variables of the user's shell that would send a client to another cluster or to a proxy. */
const REDIRECTING = /^(HELM_(KUBE.*|NAMESPACE|DRIVER)|KUBERNETES_.*|(HTTPS?|ALL)_PROXY)$/i;

/**
 * Kubernetes shares the cores with its pods. Its programs need less CPU time if they collect garbage
 * less often and do not pass work between threads.
 */
const GO_RUNTIME = { GOGC: '400', GOMAXPROCS: '1' };

/** Returns overrides for the cluster's programs, which remove the user's cluster and proxy settings. */
export function isolatedEnvironment(): Readonly<Record<string, string | undefined>> {
  const names = Object.keys(process.env).filter((name) => REDIRECTING.test(name));
  return {
    ...Object.fromEntries(names.map((name) => [name, undefined])),
    ...GO_RUNTIME,
    KUBECONFIG: ADMIN_KUBECONFIG,
    // kubectl atomic runs kubectl.
    PATH: [PROGRAMS_FOLDER, process.env['PATH']].join(delimiter),
    // The default is in ~/.kube.
    KUBECACHEDIR: join(RUN_FOLDER, 'client-cache'),
  };
}

/** Returns the command line of a client. It needs `isolatedEnvironment`. */
export function clientCommand(name: ClientName, args: readonly string[]): readonly string[] {
  return inNamespace(CONTROL_PLANE_NAMESPACE, [join(PROGRAMS_FOLDER, name), ...args]);
}

/** Runs kubectl or Helm as the cluster's administrator and resolves with its output. */
export function runClient(
  name: ClientName,
  args: readonly string[],
  options: Pick<CommandOptions, 'input' | 'signal'> = {},
): Promise<string> {
  const [program = '', ...rest] = clientCommand(name, args);
  return run(program, rest, { ...options, env: isolatedEnvironment() });
}
