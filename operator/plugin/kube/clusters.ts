import { ATOMIC_CLUSTER } from '../../api/atomic-cluster.ts';
import { isHibernating } from '../../api/conditions/recorded-problems.ts';
import type { AtomicClusterObject } from '../../observation/kubernetes-objects.ts';
import { ApiError } from '../../controller/api-error.ts';
import { PluginError } from '../io/failure.ts';
import type { PluginDependencies } from '../io/dependencies.ts';
import { required } from './permissions.ts';

/** The AtomicCluster CRD is not installed. */
class UnknownKind extends PluginError {}

/** Gets an AtomicCluster. @throws PluginError if it does not exist or the CRD is not installed. */
export async function findCluster(
  name: string,
  deps: Pick<PluginDependencies, 'api' | 'namespace'>,
): Promise<AtomicClusterObject> {
  const { api, namespace } = deps;
  const found = await required(api).get<AtomicClusterObject>(ATOMIC_CLUSTER, { namespace, name });
  if (found !== undefined) return found;
  throw new PluginError(
    `AtomicCluster ${name} not found in namespace ${namespace}; ${await othersText(deps)}`,
  );
}

/** Gets an AtomicCluster. @throws PluginError if it is paused or hibernating. */
export async function findActive(
  name: string,
  deps: Pick<PluginDependencies, 'api' | 'namespace' | 'targetFlags'>,
): Promise<AtomicClusterObject> {
  const cluster = await findCluster(name, deps);
  const { paused = false } = cluster.spec ?? {};
  if (!paused && !isHibernating(cluster)) return cluster;
  const [why, remedy] = paused ? ['is paused', 'resume'] : ['is hibernating', 'wake'];
  throw new PluginError(
    `${name} ${why}, so the operator would not act; nothing was changed; first run kubectl ` +
      `atomic ${remedy} ${name} ${deps.targetFlags}`,
  );
}

/** Creates an AtomicCluster. @throws PluginError if the namespace or the CRD is missing. */
export async function createCluster(
  cluster: AtomicClusterObject,
  { api, namespace }: Pick<PluginDependencies, 'api' | 'namespace'>,
): Promise<AtomicClusterObject> {
  try {
    return await required(api).create(ATOMIC_CLUSTER, cluster);
  } catch (error) {
    if (!(error instanceof ApiError) || error.code !== 404) throw error;
    throw new PluginError(
      `cannot create the AtomicCluster: ${error.message}; check that namespace ${namespace} ` +
        'exists and that the atomic-operator chart is installed',
    );
  }
}

/**
 * Lists the AtomicClusters in a namespace, or in all namespaces if it is undefined.
 * @throws PluginError if the CRD is not installed.
 */
export async function listClusters(
  { api }: Pick<PluginDependencies, 'api'>,
  namespace: string | undefined,
): Promise<readonly AtomicClusterObject[]> {
  try {
    const { items } = await required(api).list<AtomicClusterObject>(ATOMIC_CLUSTER, { namespace });
    return items;
  } catch (error) {
    if (!(error instanceof ApiError) || error.code !== 404) throw error;
    throw new UnknownKind(
      'the AtomicCluster CRD is not installed; install the atomic-operator chart, or choose ' +
        'another Kubernetes cluster with --context',
    );
  }
}

async function othersText(deps: Pick<PluginDependencies, 'api' | 'namespace'>): Promise<string> {
  try {
    const names = (await listClusters(deps, deps.namespace)).map(({ metadata }) => metadata.name);
    return names.length === 0
      ? 'the namespace has none; use -n for another namespace, or list all with status -A'
      : `the namespace has ${names.join(', ')}`;
  } catch (error) {
    if (!(error instanceof PluginError) || error instanceof UnknownKind) throw error;
    return 'search with status -A, or use -n for another namespace';
  }
}
