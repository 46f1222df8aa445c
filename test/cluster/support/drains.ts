import { setTimeout as sleep } from 'node:timers/promises';
import { quorumOf } from '../../../operator/api/cluster/voters.ts';
import { LABELS, podName } from '../../../operator/api/names.ts';
import { PODS } from '../../../operator/resources/resource-types.ts';
import { evict, list } from './api-reads.ts';
import { isReady, type ClusterUnderTest, type PodObject } from './cluster-under-test.ts';

/** Time between two checks of the quorum while no drain runs. */
const IDLE_MS = 200;

/**
 * Evicts members as `kubectl drain` does, but retries without its pause of five seconds. Between the
 * attempts, it checks that a majority of the voters is ready.
 */
export class Drains implements AsyncDisposable {
  /** Describes each state in which the group had no quorum. */
  readonly outages = new Set<string>();
  fewestVoters = Infinity;
  readonly #cluster: ClusterUnderTest;
  /** The pods to evict, by name, with their UIDs once they are known. */
  readonly #targets = new Map<string, string | undefined>();
  readonly #loop: Promise<void>;
  #voters: readonly string[] = [];
  #followsChanges = false;
  #isStopped = false;
  #granted = 0;
  #refused = 0;

  constructor(cluster: ClusterUnderTest) {
    this.#cluster = cluster;
    this.#loop = this.#run();
  }

  /** Tries to evict these members until their present pods are gone. */
  drain(...ordinals: readonly number[]): void {
    for (const ordinal of ordinals)
      this.#targets.set(podName(this.#cluster.name, ordinal), undefined);
  }

  /** Drains an unaffected voter whenever the voters have changed, when the budget is most likely wrong. */
  drainAfterEachChange(): void {
    this.#followsChanges = true;
  }

  finished(): Promise<void> {
    const isDone = () => Promise.resolve(this.#targets.size === 0);
    return Promise.race([this.#loop, this.#cluster.eventually('the drains have finished', isDone)]);
  }

  summary(): string {
    return `${String(this.#granted)} evictions granted, ${String(this.#refused)} refused`;
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true;
    return this.#loop;
  }

  async #run(): Promise<void> {
    const { name, namespace } = this.#cluster;
    while (!this.#isStopped) {
      const { members = [] } = await this.#cluster.status();
      const labelSelector = `${LABELS.cluster}=${name}`;
      const pods = await list<PodObject>(PODS, namespace, { labelSelector });
      this.#check(
        members.filter(({ votes }) => votes).map((member) => member.name),
        pods,
      );
      if (this.#targets.size === 0) await sleep(IDLE_MS);
      for (const target of this.#targets.keys()) await this.#try(target, pods);
    }
  }

  #check(voters: readonly string[], pods: readonly PodObject[]): void {
    const ready = voters.filter((name) => isReady(pods.find((pod) => pod.metadata.name === name)));
    if (ready.length < quorumOf(voters.length))
      this.outages.add(`of the voters ${voters.join()}, only ${ready.join()} are ready`);
    this.fewestVoters = Math.min(this.fewestVoters, voters.length);
    const unaffected = voters.find((name) => this.#voters.includes(name));
    const hasChanged = voters.join() !== this.#voters.join();
    if (this.#followsChanges && hasChanged && unaffected !== undefined)
      this.#targets.set(unaffected, undefined);
    this.#voters = voters;
  }

  async #try(name: string, pods: readonly PodObject[]): Promise<void> {
    const uid = pods.find(({ metadata }) => metadata.name === name)?.metadata.uid;
    if (uid === undefined || uid !== (this.#targets.get(name) ?? uid)) {
      this.#targets.delete(name);
      return;
    }
    this.#targets.set(name, uid);
    if (await evict({ namespace: this.#cluster.namespace, name, uid })) {
      this.#granted++;
      this.#targets.delete(name);
    } else this.#refused++;
  }
}
