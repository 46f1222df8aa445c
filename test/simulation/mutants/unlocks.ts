import { RecentUnlocks } from '../../../server/atomic/recent-unlocks.ts';
import { WriteReview } from '../../../server/atomic/service/locks/write-review.ts';
import type { Settings } from '../settings.ts';
import { patch, withMethods, type Bug } from './bug.ts';
import type { Mutant } from './mutant.ts';

const WITH_QUITTERS: Partial<Settings> = {
  servers: 3,
  clients: 1,
  lockCallers: 2,
  lockQuitters: 16,
  lockDelayChance: 0.5,
  unlockBytesMax: 1 << 20,
  procedureShare: 0.3,
  memoryBudgetBytes: 1 << 24,
  snapshotIntervalMs: 500,
  faultKinds: new Set(['kill', 'transfer', 'oneWayCut']),
};
const UNLOCK_RECORDS = Object.getOwnPropertyDescriptors(RecentUnlocks.prototype);
const REVIEW = Object.getOwnPropertyDescriptors(WriteReview.prototype);

const BUGS: Readonly<Record<string, Bug>> = {
  'grants a delayed request after its unlock': inRecords({ check: () => 'no' }),
  'forgets unlocks at a failover': withMethods(RecentUnlocks.prototype, {
    record: () => undefined,
  }),
  'assumes that a snapshot has no unlocks': inRecords({ skipTo: () => undefined }),
  'grants a write that the unlock of a procedure has overtaken': {
    install: () => patch(WriteReview.prototype, { adjustOvertaken: (rows) => rows }),
  },
  'grants a delayed procedure in the round of its unlock': {
    install: () =>
      patch(WriteReview.prototype, {
        adjust(rows, arrivalOf) {
          return REVIEW.adjust.value?.call(this, rows, arrivalOf) ?? rows;
        },
      }),
  },
  'denies a token that is used again after its unlock': inRecords({
    record(keyspace, database, token, { term, index }) {
      UNLOCK_RECORDS.record.value?.call(this, keyspace, database, token, {
        term,
        index: index + 1,
      });
    },
  }),
};

/** Bugs in the handling of requests whose callers have given up and unlocked. */
export const UNLOCKS: readonly Mutant[] = [
  ...Object.entries(BUGS).map(([name, bug]) => ({ name, bug, settings: WITH_QUITTERS })),
  {
    name: 'grants a delayed request once its unlock is evicted',
    bug: inRecords({
      check(...request) {
        return UNLOCK_RECORDS.check.value?.apply(this, request) === 'yes' ? 'yes' : 'no';
      },
    }),
    settings: { ...WITH_QUITTERS, unlockBytesMax: 100, snapshotIntervalMs: 0, snapshotLogBytes: 0 },
  },
];

function inRecords(methods: Partial<RecentUnlocks> & ThisType<RecentUnlocks>): Bug {
  return { install: () => patch(RecentUnlocks.prototype, methods) };
}
