/** The fields common to all Kubernetes objects. Other fields are kept as the server sent them. */
export type KubernetesObject = {
  readonly apiVersion?: string;
  readonly kind?: string;
  readonly metadata: ObjectMeta;
};

export type ObjectMeta = {
  readonly name: string;
  readonly namespace?: string;
  readonly uid?: string;
  readonly resourceVersion?: string;
  readonly generation?: number;
  readonly creationTimestamp?: string;
  readonly deletionTimestamp?: string;
  readonly labels?: Readonly<Record<string, string>>;
  readonly annotations?: Readonly<Record<string, string>>;
  readonly ownerReferences?: readonly OwnerReference[];
  readonly finalizers?: readonly string[];
};

/** An entry of `metadata.managedFields`: the fields that one manager has set, each named `f:NAME`. */
export type ManagedFields = {
  readonly manager?: string;
  readonly operation?: 'Apply' | 'Update';
  readonly time?: string;
  readonly fieldsV1?: Readonly<Record<string, object>>;
};

export type OwnerReference = {
  readonly apiVersion: string;
  readonly kind: string;
  readonly name: string;
  readonly uid: string;
  readonly controller?: boolean;
  readonly blockOwnerDeletion?: boolean;
};

/** Identifies a kind of resource in the API. */
export type ResourceType = {
  /** Empty for the core group. */
  readonly group: string;
  readonly version: string;
  readonly plural: string;
  readonly kind: string;
};

/** Identifies one object. Cluster-scoped objects have no namespace. */
export type ObjectKey = { readonly namespace?: string; readonly name: string };

/** Returns `namespace/name`, the key of an object in queues and logs. */
export function keyText({ namespace, name }: ObjectKey): string {
  return namespace === undefined ? name : `${namespace}/${name}`;
}

export function apiVersionOf({ group, version }: ResourceType): string {
  return group === '' ? version : `${group}/${version}`;
}

/** Returns the fields by which an object names its type. */
export function typeMetaOf(type: ResourceType): Pick<OwnerReference, 'apiVersion' | 'kind'> {
  return { apiVersion: apiVersionOf(type), kind: type.kind };
}

/** Returns the URL path of a collection, in one or all namespaces, or of a single object. */
export function pathOf(type: ResourceType, namespace?: string, name?: string): string {
  const base = type.group === '' ? `/api/${type.version}` : `/apis/${apiVersionOf(type)}`;
  const inNamespace = namespace === undefined ? '' : `/namespaces/${encodeURIComponent(namespace)}`;
  const ofName = name === undefined ? '' : `/${encodeURIComponent(name)}`;
  return `${base}${inNamespace}/${type.plural}${ofName}`;
}

/** Orders objects from oldest to newest. Creation times are in seconds, so names break ties. */
export function byAge(a: KubernetesObject, b: KubernetesObject): number {
  const createdAt = ({ metadata }: KubernetesObject): string => metadata.creationTimestamp ?? '';
  return (
    createdAt(a).localeCompare(createdAt(b)) ||
    a.metadata.name.localeCompare(b.metadata.name, 'en', { numeric: true })
  );
}

export function controllerOf({ metadata }: KubernetesObject): OwnerReference | undefined {
  return metadata.ownerReferences?.find((one) => one.controller === true);
}

/** Returns a reference that makes Kubernetes delete an object together with `owner`. */
export function referenceTo(type: ResourceType, { name, uid = '' }: ObjectMeta): OwnerReference {
  return { ...typeMetaOf(type), name, uid };
}
