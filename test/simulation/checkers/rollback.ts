import type { GroupObserver } from '../observers/group-observer.ts';
import { check } from './violation.ts';

/** Checks that a lineage is rolled back only if it has no committed client writes. */
export function checkRollback(peer: string, { beginning, committed }: GroupObserver): void {
  for (let index = committed.lastIndex(); index > 0; index--) {
    const { id, kind } = committed.at(index)?.entry ?? {};
    if (id === undefined || id.term < beginning.sinceTerm) return;
    check(
      kind !== 'data',
      'rollback',
      () => `${peer} rolls back a lineage in which the write ${id.term}/${id.index} was committed`,
    );
  }
}
