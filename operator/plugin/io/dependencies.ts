import type { ReplicaTls } from '../../../client/admin/index.ts';
import type { KubernetesApi } from '../../controller/api-client.ts';
import type { Clock } from '../../controller/clock.ts';
import type { Replica } from '../../observation/group/replicas.ts';
import type { Terminal } from './terminal.ts';

export type PodKey = { readonly namespace: string; readonly name: string };

/** A connection from this machine to a server. Dispose of it to close it. */
export type OpenReplica = Pick<Replica, 'status' | 'transferLeader'> & AsyncDisposable;

/** The commands' access to Kubernetes, the servers and the clock. Tests supply fakes. */
export type PluginDependencies = {
  readonly api: Pick<KubernetesApi, 'get' | 'list' | 'create' | 'patch'>;
  /** Fetches the JSON of a server's status page. @throws ApiError */
  readonly readPage: (pod: PodKey) => Promise<unknown>;
  /** Fetches a path of the API server, within limits of time and size. @throws ApiError */
  readonly readText: (path: string, query?: Readonly<Record<string, string>>) => Promise<string>;
  /** Connects to a server's admin API through a port-forward. @throws ApiError */
  readonly openReplica: (pod: PodKey, secret: string, tls?: ReplicaTls) => Promise<OpenReplica>;
  readonly clock: Clock;
  /** Namespace from the command line, or else from the kubeconfig context. */
  readonly namespace: string;
  /** The kubeconfig context. A pod that uses its service account has none. */
  readonly contextName?: string | undefined;
  /** Flags that make a suggested command use the same cluster and namespace, such as `-n demo`. */
  readonly targetFlags: string;
};

export type CommandContext = { readonly deps: PluginDependencies; readonly terminal: Terminal };

/** Connects to Kubernetes. A command that changes something first names the context. */
export type OpenContext = (access: 'read' | 'change') => CommandContext;
