import { decide } from '../../../common/session/retry.ts';
import type { Failure } from '../../../common/counters/failure.ts';
import type { ResultColumns } from '../../../common/counters/results.ts';
import { replaced } from './bug.ts';
import type { Mutant } from './mutant.ts';

/** Bugs in client retries and in the service that handles client requests. */
export const CLIENTS: readonly Mutant[] = [
  {
    name: 'retries a write whose outcome is unknown',
    bug: {
      decide: (attempt, failure) => decide({ ...attempt, isRepeatable: true }, failure),
    },
  },
  {
    name: 'reports a write with an unknown outcome as rejected',
    bug: {
      service: (service) =>
        replaced(service, {
          write: (call) => {
            const failed = (failure: Failure): void => {
              call.failed({ ...failure, outcome: 'notProposed' });
            };
            service.write({ ...call, failed });
          },
        }),
    },
  },
  {
    name: 'keeps 64-bit values in JavaScript numbers',
    bug: {
      service: (service) =>
        replaced(service, {
          write: (call) => {
            const succeeded = (results: ResultColumns): void => {
              call.succeeded(rounded(results));
            };
            service.write({ ...call, succeeded });
          },
        }),
    },
    settings: { hugeValues: true },
  },
  {
    name: 'does not deduplicate numbered writes',
    bug: {
      service: (service) =>
        replaced(service, {
          write: (call) => {
            service.write({ ...call, batch: { ...call.batch, writeId: undefined } });
          },
        }),
    },
  },
];

function rounded(results: ResultColumns): ResultColumns {
  const exact = new BigInt64Array(Uint8Array.from(results.values).buffer);
  const values = new Uint8Array(exact.map((value) => BigInt(Number(value))).buffer);
  return { ...results, values };
}
