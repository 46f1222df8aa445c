import type { PeerId } from '../../../common/model/ids.ts';
import type { RaftState } from '../../../server/raft/core/state.ts';
import { step } from '../../../server/raft/core/step.ts';
import { replaced } from './bug.ts';
import type { Mutant } from './mutant.ts';
import { ignoringTransfer, rewriteIncoming } from './steps.ts';

function silentPeers({ role, now, timing }: RaftState): PeerId[] {
  const followers = role.type === 'leader' ? [...role.progress.values()] : [];
  const since = now - timing.electionTimeoutMs;
  return followers.filter(({ lastContact }) => lastContact < since).map(({ peer }) => peer);
}

/** Bugs in task handling and leadership transfer (dissertation §3.10). */
export const LEADERSHIP: readonly Mutant[] = [
  {
    name: 'accepts tasks during a leadership transfer',
    bug: {
      step: ignoringTransfer('propose'),
      // The service checks the state machine before the node, so hide the transfer from both.
      machine: (machine) => replaced(machine, { onLeaderStop: () => undefined }),
    },
    settings: { faultKinds: new Set(['transfer', 'latency']), faultIntervalMs: 400, latencyMs: 20 },
  },
  {
    name: 'keeps leading while it blocks a quorum that could commit',
    bug: {
      step: rewriteIncoming('heartbeatResponse', (response, state) => ({
        ...response,
        unreachableVoters: silentPeers(state),
      })),
    },
    settings: {
      servers: 3,
      clients: 1,
      thinkMs: 1_000,
      faultKinds: new Set(['kill']),
      faultIntervalMs: 30_000,
    },
  },
  {
    // A promise cannot settle twice, so the only possible bug is that it never settles.
    name: 'never completes the tasks that it rejects',
    bug: {
      step: (state, event) => {
        const effects = step(state, event);
        if (event.type !== 'propose') return effects;
        return effects.filter(({ type }) => type !== 'rejected');
      },
    },
  },
];
