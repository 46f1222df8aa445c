import { ATOMIC_BACKUP } from '../../api/atomic-backup.ts';
import { ATOMIC_CLUSTER_RECOVERY } from '../../api/atomic-cluster-recovery.ts';
import { ATOMIC_CLUSTER } from '../../api/atomic-cluster.ts';
import { CONTAINERS, LABELS, PORTS } from '../../api/names.ts';
import type { ListOptions } from '../../controller/api-client.ts';
import { EVENTS } from '../../controller/event-recorder.ts';
import {
  byAge,
  keyText,
  pathOf,
  type KubernetesObject,
  type ResourceType,
} from '../../controller/kubernetes-object.ts';
import { containerStatusOf, type PodObject } from '../../observation/kubernetes-objects.ts';
import { isPodOf } from '../../observation/pods/cluster-pod.ts';
import {
  CLAIMS,
  DISRUPTION_BUDGETS,
  JOBS,
  NETWORK_POLICIES,
  PODS,
  SERVICES,
  STATEFUL_SETS,
} from '../../resources/resource-types.ts';
import type { PluginDependencies } from '../io/dependencies.ts';
import { isMemberObject, type AnyEvent } from '../kube/events.ts';
import { permissionFor } from '../kube/permissions.ts';
import { OPERATOR_CHECK, OPERATOR_SELECTOR } from '../kube/staleness.ts';
import type { Archive } from './archive.ts';
import { operatorLines, redactLog, serverLine, type LineFilter } from './redact-log.ts';
import { redactNote, redactObject } from './redact-object.ts';

const OBJECTS_MAX = 1_000;
/** Applies separately to the pods of Jobs and to those of operators. */
const PODS_MAX = 8;
const LOG_LINES_MAX = 10_000;
const LOG_BYTES_MAX = 4 * 1024 * 1024;
const OPERATOR_CONTAINER = 'operator';
const OPERATOR_PORT = 8081;
const LABELLED_TYPES = [
  STATEFUL_SETS,
  JOBS,
  CLAIMS,
  SERVICES,
  DISRUPTION_BUDGETS,
  NETWORK_POLICIES,
];

type ClusterRequest = KubernetesObject & { readonly spec?: { readonly clusterName?: string } };

/** Reads everything about one cluster through the API server, and adds it, redacted, to an archive. */
export class Collector {
  /** The image of our container in each pod, by `NAMESPACE/NAME`. */
  readonly images: Record<string, string | undefined> = {};
  /** `KIND/NAME` of the collected objects. */
  readonly #objects = new Set<string>();
  readonly #name: string;
  readonly #deps: PluginDependencies;
  readonly #archive: Archive;

  constructor(name: string, deps: PluginDependencies, archive: Archive) {
    this.#name = name;
    this.#deps = deps;
    this.#archive = archive;
  }

  /** @param operatorNamespace - where to look for the operator. Default: all namespaces. */
  async collect(operatorNamespace: string | undefined): Promise<void> {
    const name = this.#name;
    const { namespace } = this.#deps;
    const labelled = { namespace, labelSelector: `${LABELS.cluster}=${name}` };
    const isOurs = ({ spec }: ClusterRequest): boolean => spec?.clusterName === name;
    this.#objects.add(`${ATOMIC_CLUSTER.kind}/${name}`);
    const [pods] = await Promise.all([
      this.#resources<PodObject>(PODS, labelled),
      this.#resources(ATOMIC_BACKUP, { namespace }, isOurs),
      this.#resources(ATOMIC_CLUSTER_RECOVERY, { namespace }, isOurs),
      ...LABELLED_TYPES.map((type) => this.#resources(type, labelled)),
    ]);
    const jobPods = pods.filter((pod) => ownContainer(pod) !== CONTAINERS.server);
    await Promise.all([
      this.#events(),
      this.#operators(operatorNamespace, operatorLines(keyText({ namespace, name }))),
      ...pods.filter((pod) => isPodOf(name, pod)).map((pod) => this.#member(pod)),
      ...this.#newest('jobs', jobPods, PODS_MAX).map((pod) =>
        this.#logs(`jobs/${pod.metadata.name}`, pod, ownContainer(pod), serverLine),
      ),
    ]);
  }

  async #list<T extends KubernetesObject>(item: string, type: ResourceType, where: ListOptions) {
    const permission = permissionFor('list', type, where.namespace);
    const list = await this.#archive.attempt(item, permission, () =>
      this.#deps.api.list<T>(type, where),
    );
    return list?.items;
  }

  #newest<T extends KubernetesObject>(item: string, all: readonly T[], count: number): T[] {
    if (all.length > count)
      this.#archive.lacks(item, `has only the newest ${count} of ${all.length}`);
    return all.toSorted(byAge).slice(-count);
  }

  async #resources<T extends KubernetesObject>(
    type: ResourceType,
    where: ListOptions,
    isOurs: (object: T) => boolean = () => true,
  ): Promise<readonly T[]> {
    const path = `resources/${type.plural}.json`;
    const found = (await this.#list<T>(path, type, where))?.filter(isOurs);
    if (found === undefined) return [];
    const kept = this.#newest(path, found, OBJECTS_MAX);
    for (const { metadata } of kept) this.#objects.add(`${type.kind}/${metadata.name}`);
    this.#archive.addJson(
      path,
      kept.map((object) => redactObject(object, ownContainer(object))),
    );
    return found;
  }

  async #events(): Promise<void> {
    const path = 'events.json';
    const all = await this.#list<AnyEvent>(path, EVENTS, { namespace: this.#deps.namespace });
    if (all === undefined) return;
    const ours = all.filter(({ regarding }) => {
      const { kind = '', name = '' } = regarding ?? {};
      return this.#objects.has(`${kind}/${name}`) || isMemberObject(kind, name, this.#name);
    });
    this.#archive.addJson(
      path,
      redactObject(this.#newest(path, ours, OBJECTS_MAX).map(redactNote)),
    );
  }

  async #member(pod: PodObject): Promise<void> {
    const { name, namespace = '' } = pod.metadata;
    const folder = `members/${name}`;
    const path = `${folder}/status.json`;
    const [page] = await Promise.all([
      this.#archive.attempt(path, podPermission(pod, 'proxy'), () =>
        this.#deps.readPage({ namespace, name }),
      ),
      this.#metrics(folder, pod, PORTS.http, () => true),
      this.#logs(folder, pod, CONTAINERS.server, serverLine),
    ]);
    if (page !== undefined) this.#archive.addJson(path, redactObject(page));
  }

  async #operators(namespace: string | undefined, filter: LineFilter): Promise<void> {
    const where = { namespace, labelSelector: OPERATOR_SELECTOR };
    const pods = await this.#list<PodObject>('operator', PODS, where);
    if (pods?.length === 0)
      this.#archive.lacks('operator', `no pod found; check with ${OPERATOR_CHECK}`);
    const labels = [
      `namespace="${this.#deps.namespace}"`,
      `atomicraft_dev_cluster="${this.#name}"`,
    ];
    const isOurs = (sample: string): boolean =>
      !sample.includes('namespace="') || labels.every((label) => sample.includes(label));
    const reads = this.#newest('operator', pods ?? [], PODS_MAX).flatMap((pod) => {
      const folder = `operator/${keyText(pod.metadata)}`;
      this.#archive.addJson(`${folder}/pod.json`, redactObject(pod, OPERATOR_CONTAINER));
      return [
        this.#metrics(folder, pod, OPERATOR_PORT, isOurs),
        this.#logs(folder, pod, OPERATOR_CONTAINER, filter),
      ];
    });
    await Promise.all(reads);
  }

  async #metrics(
    folder: string,
    pod: PodObject,
    port: number,
    isOurs: (sample: string) => boolean,
  ): Promise<void> {
    const path = `${folder}/metrics.txt`;
    const url = `${podPath(pod)}:${port}/proxy/metrics`;
    const text = await this.#archive.attempt(path, podPermission(pod, 'proxy'), () =>
      this.#deps.readText(url),
    );
    if (text !== undefined)
      this.#archive.files.set(path, text.split('\n').filter(isOurs).join('\n'));
  }

  async #logs(
    folder: string,
    pod: PodObject,
    container: string,
    filter: LineFilter,
  ): Promise<void> {
    this.images[keyText(pod.metadata)] = pod.spec?.containers.find(
      ({ name }) => name === container,
    )?.image;
    const read = async (path: string, previous: boolean): Promise<void> => {
      const query = {
        container,
        previous: String(previous),
        tailLines: String(LOG_LINES_MAX),
        limitBytes: String(LOG_BYTES_MAX),
      };
      const text = await this.#archive.attempt(path, podPermission(pod, 'log'), () =>
        this.#deps.readText(`${podPath(pod)}/log`, query),
      );
      if (text === undefined) return;
      const gap = logGap(text);
      if (gap !== undefined) this.#archive.lacks(path, gap);
      this.#archive.files.set(path, redactLog(text, filter));
    };
    await read(`${folder}/current.log`, false);
    if (containerStatusOf(pod, container)?.lastState?.terminated !== undefined) {
      await read(`${folder}/previous.log`, true);
    }
  }
}

function logGap(text: string): string | undefined {
  // The kubelet sends this error with the status 200.
  if (text.startsWith('unable to retrieve container logs')) return 'the node has deleted this log';
  if (Buffer.byteLength(text) >= LOG_BYTES_MAX) return `was cut after ${LOG_BYTES_MAX} bytes`;
  const isTail = text.split('\n').length > LOG_LINES_MAX;
  return isTail ? `has only the last ${LOG_LINES_MAX} lines` : undefined;
}

/** A member's sidecar may be named `job`, so the labels decide which container is ours. */
function ownContainer({ metadata: { labels = {} } }: KubernetesObject): string {
  if (LABELS.job in labels) return CONTAINERS.job;
  return LABELS.reader in labels ? CONTAINERS.reader : CONTAINERS.server;
}

function podPath({ metadata }: PodObject): string {
  return pathOf(PODS, metadata.namespace, metadata.name);
}

function podPermission({ metadata }: PodObject, subresource: string) {
  return { ...permissionFor('get', PODS, metadata.namespace), subresource };
}
