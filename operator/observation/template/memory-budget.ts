// Version 0.4.0 raised the default budget, so a pod's budget depends on its image. A tag need not be
// a version, and the members may not respond, so the version of an image can be unknown.
import { baseBudgetMib, derivedBudgetMib } from '../../../common/model/memory-budget.ts';
import { checkLimitSum } from '../../../common/security/users-file.ts';
import { CONTAINERS, ordinalOf } from '../../api/names.ts';
import { bytesOf } from '../../api/quantity.ts';
import { fileEntryOf, type UserSpec } from '../../api/users.ts';
import { imageName } from '../../resources/image.ts';
import {
  containerStatusOf,
  serverContainerOf,
  serverFlagOf,
  type ClusterObjects,
  type PodObject,
  type PodSpec,
} from '../kubernetes-objects.ts';

const MIB = 1 << 20;
const OLD_VERSION = /^v?0\.[23]\.\d/;

type Formula = typeof derivedBudgetMib;

/**
 * Predicts the memory budget of a cluster, in bytes. It is infinite for pods without a memory limit,
 * because it then depends on their nodes.
 */
export class BudgetForecast {
  readonly #pods: readonly (PodSpec | undefined)[];
  readonly #template: PodSpec | undefined;
  /** The formulas of the images whose versions a member reports. */
  readonly #reported = new Map<string, Formula>();
  /** The pods that do not respond, and run another image than all that do, even if its tag is the same. */
  readonly #unknown: readonly (PodSpec | undefined)[];

  /** `reports` has those of the members that respond, by ordinal. */
  constructor(
    { cluster, pods, statefulSet }: Pick<ClusterObjects, 'cluster' | 'pods' | 'statefulSet'>,
    reports: ReadonlyMap<number, { readonly version: string }>,
  ) {
    this.#pods = pods.map(({ spec }) => spec);
    this.#template = statefulSet?.spec?.template?.spec;
    const knownIds = new Set(['']);
    for (const pod of pods) {
      const { metadata, spec } = pod;
      const ordinal = ordinalOf(cluster.metadata.name, metadata.name);
      const version = ordinal === undefined ? '' : (reports.get(ordinal)?.version ?? '');
      if (version === '') continue;
      knownIds.add(imageIdOf(pod));
      // A tag that has moved can stand for two versions.
      if (this.#reported.get(imageOf(spec)) === baseBudgetMib) continue;
      this.#reported.set(imageOf(spec), formulaOf(version));
    }
    this.#unknown = pods.filter((pod) => !knownIds.has(imageIdOf(pod))).map(({ spec }) => spec);
  }

  /** The smallest budget of the existing pods and of pods with `desired`, if unknown images are new. */
  expectedBytes(desired: PodSpec | undefined): number {
    return Math.min(...[desired, ...this.#pods].map((spec) => this.#expected(spec)));
  }

  /**
   * The smallest budget of the members, if every image is old until a member reports otherwise. A tag
   * is not enough, because an image that fails to start is rolled back.
   */
  confirmedBytes(): number {
    const specs = this.#pods.length > 0 ? this.#pods : [this.#template];
    return Math.min(
      ...specs.map((spec) => this.#confirmed(spec)),
      ...this.#unknown.map((spec) => budgetBytesOf(spec, baseBudgetMib)),
    );
  }

  /**
   * Returns the cause and the remedy if pods with `desired` would lower the budget below the memory
   * limits of the users. With such pods, every keyspace would lose its limit.
   */
  rejection(desired: PodSpec, users: readonly UserSpec[]): string | undefined {
    // Another image cannot report its version until it is accepted.
    const canReport = this.#pods.some((spec) => imageOf(spec) === imageOf(desired));
    const budgetOf = (spec: PodSpec | undefined) =>
      canReport ? this.#confirmed(spec) : this.#expected(spec);
    const budgetBytes = budgetOf(desired);
    if (budgetBytes >= Math.min(...[this.#template, ...this.#pods].map(budgetOf))) return undefined;
    const fault = checkLimitSum(
      users.map((user) => fileEntryOf(user)),
      budgetBytes,
    );
    return fault && `spec.users: ${fault}`;
  }

  #expected(spec: PodSpec | undefined): number {
    const image = imageOf(spec);
    return budgetBytesOf(spec, this.#reported.get(image) ?? formulaOf(imageName(image).tag ?? ''));
  }

  #confirmed(spec: PodSpec | undefined): number {
    return budgetBytesOf(spec, this.#reported.get(imageOf(spec)) ?? baseBudgetMib);
  }
}

function imageOf(spec: PodSpec | undefined): string {
  return serverContainerOf(spec)?.image ?? '';
}

function imageIdOf(pod: PodObject): string {
  return containerStatusOf(pod, CONTAINERS.server)?.imageID ?? '';
}

function formulaOf(version: string): Formula {
  return OLD_VERSION.test(version) ? baseBudgetMib : derivedBudgetMib;
}

function budgetBytesOf(spec: PodSpec | undefined, formula: Formula): number {
  const { resources } = serverContainerOf(spec) ?? {};
  const flag = serverFlagOf(spec, 'memory_budget_mib');
  if (flag !== undefined) return Number(flag) * MIB;
  // A limit of zero means none.
  const memoryBytes = bytesOf(resources?.limits?.memory?.toString()) ?? 0;
  return memoryBytes === 0 ? Infinity : formula({ memoryBytes, groups: 1 }) * MIB;
}
