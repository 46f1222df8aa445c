import { decide } from '../../../client/routing/retry.ts';
import type { UnaryResult } from '../../../server/atomic/grpc/unary.ts';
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
      operations: (operations) =>
        replaced(operations, {
          get: async (id, options) => rounded(await operations.get(id, options)),
          exchange: async (id, value, options) =>
            rounded(await operations.exchange(id, value, options)),
          compareExchange: async (request, options) =>
            rounded(await operations.compareExchange(request, options)),
        }),
    },
    settings: { hugeValues: true },
  },
  {
    name: 'does not deduplicate numbered writes',
    bug: {
      operations: (operations) =>
        replaced(operations, {
          exchange: (id, value, { deadline }) => operations.exchange(id, value, { deadline }),
          compareExchange: (request, { deadline }) =>
            operations.compareExchange(request, { deadline }),
        }),
    },
  },
];

function rounded(result: UnaryResult): UnaryResult {
  return result.ok ? { ...result, oldValue: BigInt(Number(result.oldValue)) } : result;
}
