import type { GroupObserver } from '../observers/group-observer.ts';
import { check } from './violation.ts';

/**
 * Checks that a client accepts responses only from its current lineage or a descendant. Otherwise
 * it could write to two diverged groups. The client may return to the parent lineage only if the
 * current one was rolled back before it accepted writes.
 */
export class ClientLineage {
  readonly #client: string;
  #taken: GroupObserver | undefined;

  constructor(client: string) {
    this.#client = client;
  }

  /** Records that the client accepted a response from the lineage of `observer`. */
  accepted(observer: GroupObserver): void {
    let taken = this.#taken;
    while (taken?.isRolledBack === true) taken = taken.beginning.from;
    check(
      taken === undefined || isDescendant(observer, taken),
      'client lineage',
      () => `${this.#client} accepts a response from a lineage that it knows to be superseded`,
    );
    this.#taken = observer;
  }
}

function isDescendant(later: GroupObserver, earlier: GroupObserver): boolean {
  let observer: GroupObserver | undefined = later;
  while (observer !== undefined && observer !== earlier) observer = observer.beginning.from;
  return observer === earlier;
}
