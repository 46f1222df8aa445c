import { decide } from '../../../client/routing/retry.ts';
import type { ResultColumns } from '../../../proto/counters/results.ts';
import { replaced } from './bug.ts';
import type { Mutant } from './mutant.ts';

/** Bugs in client retries and in the service that handles client requests. */
export const CLIENTS: readonly Mutant[] = [
  {
    name: 'retries a write whose outcome is unknown',
    bug: {
      decide: (attempt, failure, chance) => {
        const isWrite = attempt.operation === 'write';
        return decide(
          isWrite ? { ...attempt, operation: 'numberedWrite' } : attempt,
          failure,
          chance,
        );
      },
    },
  },
  {
    name: 'reports a write with an unknown outcome as rejected',
    bug: {
      decide: (attempt, failure, chance) => {
        const decision = decide(attempt, failure, chance);
        return decision.type === 'giveUp' ? { ...decision, outcome: 'notProposed' } : decision;
      },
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
