import { LogIndex } from '../../../common/model/ids.ts';
import { quorumValue } from '../../../server/raft/core/quorum.ts';
import { configurationOfState, matchIndexOf } from '../../../server/raft/core/state.ts';
import { step } from '../../../server/raft/core/step.ts';
import { SMALL_APPENDS, type Mutant } from './mutant.ts';
import { committing, heldBy, received, rewriteOutgoing, lowHint } from './steps.ts';

/** Bugs in advancing the commit index (§5.3, §5.4.2). */
export const COMMITS: readonly Mutant[] = [
  {
    name: 'commits entries of older terms by counting',
    bug: {
      step: (state, event) => {
        const effects = step(state, event);
        const { role: leader } = state;
        if (leader.type !== 'leader') return effects;
        const held = quorumValue(configurationOfState(state), (peer) =>
          matchIndexOf(state, leader, peer),
        );
        if (held <= state.commitIndex) return effects;
        state.commitIndex = LogIndex(held);
        return [...effects, { type: 'commit', index: state.commitIndex }];
      },
    },
  },
  {
    name: 'treats half of the voters as a majority',
    bug: {
      step: committing((state, matchIndex) => {
        const { voters } = configurationOfState(state);
        return heldBy(voters, Math.floor(voters.size / 2), matchIndex);
      }),
    },
  },
  {
    name: 'counts itself before its own disk has the entries',
    bug: {
      step: (state, event) => {
        if (state.role.type === 'leader') state.role.selfMatch = state.log.lastIndex();
        return step(state, event);
      },
    },
  },
  {
    name: 'commits beyond the entries matched with its leader',
    bug: {
      step: (state, event) => {
        const effects = lowHint(state, event);
        const request = received(event, 'appendRequest');
        if (request === undefined || !effects.some(({ type }) => type === 'persist'))
          return effects;
        const index = LogIndex(Math.min(request.commitIndex, state.log.lastIndex()));
        if (index <= state.commitIndex) return effects;
        state.commitIndex = index;
        return [...effects, { type: 'commit', index }];
      },
    },
    settings: SMALL_APPENDS,
  },
  {
    name: 'lowers its commit index to that of an old message',
    bug: {
      step: (state, event) => {
        const effects = step(state, event);
        const request = received(event, 'appendRequest');
        if (request?.from !== state.leader || request === undefined) return effects;
        state.commitIndex = LogIndex(Math.min(state.commitIndex, request.commitIndex));
        return effects;
      },
    },
  },
  {
    name: 'sends a commit index beyond the match index in heartbeats',
    bug: {
      step: rewriteOutgoing((message, { commitIndex }) =>
        message.type === 'heartbeatRequest' ? { ...message, commitIndex } : message,
      ),
    },
  },
];
