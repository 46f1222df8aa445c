import { FENCE_RAISED_MAX } from '../../../common/counters/locks.ts';
import { check } from '../checkers/violation.ts';
import { describe } from '../clients/write-identity.ts';
import type { GroupObserver } from '../observers/group-observer.ts';
import type { Grant } from './lock-holders.ts';

type Seen = { readonly keyspace: string; readonly grant: Grant };

/** Checks that the fencing numbers of a recovered group are above those that it has lost. */
export class LineageFences {
  readonly #seen: Seen[] = [];
  /** When each lineage began. Members of an older one may still grant locks, about which nothing is promised. */
  readonly #beganAtMs = new Map<GroupObserver, number>();

  began(lineage: GroupObserver, nowMs: number): void {
    this.#beganAtMs.set(lineage, nowMs);
  }

  granted(keyspace: string, grant: Grant, lineage: GroupObserver): void {
    const beganAtMs = this.#beganAtMs.get(lineage) ?? -Infinity;
    // An earlier request may have got its grant before the recovery.
    const isNew = grant.requestedAtMs > beganAtMs;
    // Nothing is promised about a counter that the workload has raised far above the floor.
    const higher = this.#seen.find(
      (earlier) =>
        earlier.keyspace === keyspace &&
        earlier.grant.returnedAtMs < beganAtMs &&
        earlier.grant.fence >= grant.fence &&
        earlier.grant.fence < FENCE_RAISED_MAX,
    );
    check(
      !isNew || higher === undefined,
      'fencing',
      () => `after a recovery, ${describe(grant)} follows ${describe(higher?.grant)}`,
    );
    this.#seen.push({ keyspace, grant });
  }
}
