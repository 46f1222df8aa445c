import {
  KubernetesObjectApi,
  type Configuration,
  type KubernetesObject,
} from '@kubernetes/client-node';
import { ObjectSerializer } from '@kubernetes/client-node/dist/serializer.js';
import { apiVersionOf, pathOf, type ResourceType } from './kubernetes-object.ts';

const unchanged = (json: unknown): unknown => json;

/** The library's registry is global, and rejects a second serializer for a kind. */
const registered = new Set<string>();

/**
 * The library's generic client for one kind, with objects as plain JSON. Its models would drop the
 * fields that they do not know, and the `from` of a NetworkPolicy, which then admits everyone.
 */
export class PlainObjectApi extends KubernetesObjectApi {
  readonly #type: ResourceType;

  constructor(configuration: Configuration, type: ResourceType) {
    super(configuration);
    this.#type = type;
    for (const kind of [type.kind, `${type.kind}List`]) {
      const key = `${apiVersionOf(type)} ${kind}`;
      if (registered.has(key)) continue;
      registered.add(key);
      const serializer = { serialize: unchanged, deserialize: unchanged };
      ObjectSerializer.registerModel({ ...type, kind }, serializer);
    }
  }

  /**
   * The library would send a discovery request first. It would also convert the path to lower case,
   * so that a request for `Shop` would act on `shop`.
   */
  protected override specUriPath({ metadata }: KubernetesObject, action: string): Promise<string> {
    const name = action === 'create' || action === 'list' ? undefined : (metadata?.name ?? '');
    return Promise.resolve(pathOf(this.#type, metadata?.namespace, name));
  }
}
