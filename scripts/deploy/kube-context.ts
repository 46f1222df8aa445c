import { isNotInstalled, run } from '../local-kubernetes/command.ts';
import type { ClusterClients } from './operator-release.ts';
import { explain } from './terminal.ts';

const REQUEST_TIMEOUT = '--request-timeout=20s';
const OR_LOCAL = 'Without a cluster, use: npm run deploy -- --local';

/** Returns the name of the kubeconfig's current context. */
export async function currentContext(signal: AbortSignal): Promise<string> {
  try {
    return (await run('kubectl', ['config', 'current-context'], { signal })).trim();
  } catch (error) {
    const remedy = isNotInstalled(error)
      ? 'Install kubectl.'
      : 'Select one with "kubectl config use-context NAME", or pass --context.';
    return explain('find the current Kubernetes context', `${remedy} ${OR_LOCAL}`)(error);
  }
}

/** Names the context in every call, because the current one may change during the build. */
export function contextClients(context: string, signal: AbortSignal): ClusterClients {
  return {
    kubectl: (...args) => run('kubectl', [`--context=${context}`, ...args], { signal }),
    helm: (...args) => run('helm', [`--kube-context=${context}`, ...args], { signal }),
  };
}

/** @throws Error unless the cluster responds. */
export async function checkConnection(context: string, clients: ClusterClients): Promise<void> {
  await clients
    .kubectl('get', '--raw=/api', REQUEST_TIMEOUT)
    .catch(
      explain(
        `connect to the cluster of context ${context}`,
        `Check the cluster and your credentials, or pass another --context. ${OR_LOCAL}`,
      ),
    );
}

/** @throws Error unless Helm is installed and has --reset-then-reuse-values. */
export async function checkHelm(signal: AbortSignal): Promise<void> {
  const fail = explain(
    'install the chart',
    'Install Helm 4, or pass --manifests FILE and apply that file with kubectl.',
  );
  const version = await run('helm', ['version', '--short'], { signal }).catch(fail);
  const isTooOld = /^(Client: )?v(2\.|3\.(\d|1[0-3])\.)/.test(version);
  if (isTooOld) fail(new Error(`Helm ${version.trim()} is too old`));
}

/** Returns the distinct platforms of the Linux nodes, or none if the user may not list nodes. */
export async function nodePlatforms(clients: ClusterClients): Promise<readonly string[]> {
  const format = '-o=jsonpath={.items[*].status.nodeInfo.architecture}';
  const output = await clients
    .kubectl('get', 'nodes', '--selector=kubernetes.io/os=linux', format, REQUEST_TIMEOUT)
    .catch(() => '');
  return [...new Set(output.match(/\S+/g))].map((architecture) => `linux/${architecture}`);
}
