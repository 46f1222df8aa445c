import type { GroupObserver } from '../group-observer.ts';
import { check } from './violation.ts';

/**
 * Checks that a client accepts responses only from its current lineage or a descendant. Otherwise
 * it could write to two diverged groups. The client may return to the parent lineage only if the
 * current one was rolled back before it accepted writes.
 */
export class ClientHistory {
  readonly #client: string;
  #taken: GroupObserver | undefined;

  constructor(client: string) {
    this.#client = client;
  }

  /** Records that the client accepted a response from the lineage of `observer`. */
  believes(watch: GroupObserver): void {
    let taken = this.#taken;
    while (taken?.isTakenBack === true) taken = taken.beginning.from;
    check(
      taken === undefined || comesFrom(watch, taken),
      'client lineage',
      () => `${this.#client} accepts a response from a lineage that it knows to be superseded`,
    );
    this.#taken = watch;
  }
}

function comesFrom(later: GroupObserver, earlier: GroupObserver): boolean {
  let watch: GroupObserver | undefined = later;
  while (watch !== undefined && watch !== earlier) watch = watch.beginning.from;
  return watch === earlier;
}
