import { step } from '../../../server/raft/core/step.ts';
import { replaced } from '../bug.ts';
import type { Mutant } from './mutant.ts';
import { forgettingHandover } from './steps.ts';

/** Bugs in what a leader owes its callers and its successor (dissertation §3.10). */
export const LEADERSHIP: readonly Mutant[] = [
  {
    name: 'takes tasks while it hands its leadership over',
    bug: {
      step: forgettingHandover('propose'),
      // The service asks the state machine before the node: neither may know.
      machine: (machine) => replaced(machine, { onLeaderStop: () => undefined }),
    },
    settings: { faultKinds: new Set(['transfer', 'latency']), faultIntervalMs: 400, latencyMs: 20 },
  },
  {
    // A promise settles once by itself: what is left is that it never does.
    name: 'never answers the tasks that it refuses',
    bug: {
      step: (state, event) => {
        const effects = step(state, event);
        if (event.type !== 'propose') return effects;
        return effects.filter(({ type }) => type !== 'rejected');
      },
    },
  },
];
