import { ReplicaClient } from '../../../client/admin/index.ts';
import { ApiClient } from '../../controller/api-client.ts';
import { systemClock } from '../../controller/clock.ts';
import { pathOf } from '../../controller/kubernetes-object.ts';
import { GROUP, PORTS } from '../../api/names.ts';
import { PODS } from '../../resources/resource-types.ts';
import { flagsText } from '../render/flags-text.ts';
import { loadKubeconfig, type KubeconfigFlags } from './kubeconfig.ts';
import { forwardPort } from './port-forward.ts';
import type { PluginDependencies } from '../io/dependencies.ts';

const PAGE_TIMEOUT_MS = 3_000;
const PAGE_BYTES_MAX = 1024 * 1024;
const TEXT_TIMEOUT_MS = 20_000;
const TEXT_BYTES_MAX = 8 * 1024 * 1024;

export type ConnectionFlags = KubeconfigFlags & { readonly namespace?: string };

/** Connects to the cluster that kubectl would use with the same flags and environment. */
export function connectTo(flags: ConnectionFlags): PluginDependencies {
  const { config, contextName } = loadKubeconfig(flags);
  const api = new ApiClient(config);
  const context = config.getContextObject(config.getCurrentContext());
  const namespace = flags.namespace ?? context?.namespace ?? 'default';
  return {
    api,
    clock: systemClock,
    namespace,
    contextName,
    targetFlags: targetFlagsText({ ...flags, namespace }),
    readPage: ({ namespace: where, name }) => {
      const server = `${name}:${PORTS.http}`;
      const path = `${pathOf(PODS, where)}/${server}/proxy/status.json`;
      const query = { group: GROUP, samples: '0' };
      const request = { method: 'GET', path, query, responseBytesMax: PAGE_BYTES_MAX } as const;
      return api.request<unknown>(request, PAGE_TIMEOUT_MS);
    },
    readText: (path, query = {}) =>
      api.requestText(
        { method: 'GET', path, query, responseBytesMax: TEXT_BYTES_MAX },
        TEXT_TIMEOUT_MS,
      ),
    openReplica: async (pod, secret, tls) => {
      const tunnel = await forwardPort(config, pod, PORTS.grpc);
      const { address } = tunnel;
      const replica = new ReplicaClient({ address, group: GROUP, authSecret: () => secret, tls });
      return {
        status: (options) => replica.status(options),
        transferLeader: (peer, timeoutMs) => replica.transferLeader(peer, timeoutMs),
        [Symbol.asyncDispose]: () => {
          replica[Symbol.dispose]();
          return tunnel[Symbol.asyncDispose]();
        },
      };
    },
  };
}

/** Formats the connection flags so that they can be pasted into a shell. */
export function targetFlagsText({ namespace, context, kubeconfig }: ConnectionFlags): string {
  return flagsText({ '-n': namespace, '--context': context, '--kubeconfig': kubeconfig });
}
