import { quorumValue } from '../../../server/raft/core/quorum.ts';
import { LogIndex } from '../../../common/model/ids.ts';
import { configurationOfState, type RaftState } from '../../../server/raft/core/state.ts';
import { step } from '../../../server/raft/core/step.ts';
import { MEMBERS_CHANGE, type Mutant } from './mutant.ts';
import { committing, heldBy } from './steps.ts';

/** Bugs in membership changes (§6; dissertation §4). */
export const MEMBERSHIPS: readonly Mutant[] = [
  {
    name: 'uses a configuration only once it is committed',
    bug: {
      step: (state, event) => {
        const { configurations } = state;
        configurations.latest = () => configurations.at(state.commitIndex);
        return step(state, event);
      },
    },
    settings: MEMBERS_CHANGE,
  },
  {
    name: 'starts a membership change while another is pending',
    bug: {
      step: (state, event) => {
        const { role: leader, commitIndex } = state;
        if (event.type !== 'changeMembership' || leader.type !== 'leader')
          return step(state, event);
        const isPending = leader.change !== undefined && leader.change.stage !== 'catchingUp';
        if (commitIndex < leader.startIndex || !isPending) return step(state, event);
        leader.change = undefined;
        return asIfSettled(state, () => step(state, event));
      },
    },
    settings: { ...MEMBERS_CHANGE, latencyMs: 40 },
  },
  {
    name: 'starts a membership change before an entry of its own term is committed',
    bug: {
      step: (state, event) => {
        const { role: leader, commitIndex } = state;
        if (event.type !== 'changeMembership' || leader.type !== 'leader')
          return step(state, event);
        const { startIndex } = leader;
        if (commitIndex >= startIndex) return step(state, event);
        Object.assign(leader, { startIndex: 0 });
        const effects = asIfSettled(state, () => step(state, event));
        Object.assign(leader, { startIndex });
        return effects;
      },
    },
    settings: { ...MEMBERS_CHANGE, latencyMs: 40, syncMs: 100 },
  },
  {
    name: 'counts only the new majority in joint consensus',
    bug: {
      step: committing((state, matchIndex) => {
        const { voters } = configurationOfState(state);
        return quorumValue({ voters }, matchIndex);
      }),
    },
    settings: MEMBERS_CHANGE,
  },
  {
    name: 'keeps the configuration of a truncated entry',
    bug: {
      step: (state, event) => {
        const { configurations } = state;
        configurations.truncateFrom = () => false;
        // Every leader starts with a configuration entry, which would mask the truncated one. Use
        // the configuration with the highest index instead of the one appended last.
        configurations.latest = () => {
          const known = configurations.since(LogIndex(0));
          return known.reduce((latest, one) => (one.index > latest.index ? one : latest));
        };
        return step(state, event);
      },
    },
    settings: MEMBERS_CHANGE,
  },
  {
    name: 'counts learners',
    bug: {
      step: committing((state, matchIndex) => {
        const { voters, outgoing, learners } = configurationOfState(state);
        if (outgoing !== undefined) return 0;
        const members = [...voters, ...learners];
        return heldBy(members, Math.floor(members.length / 2) + 1, matchIndex);
      }),
    },
    settings: MEMBERS_CHANGE,
  },
  {
    name: 'remains leader after its own removal',
    bug: {
      step: (state, event) => {
        const { role, leader } = state;
        const effects = step(state, event);
        const isRemoved = effects.some(
          (effect) => effect.type === 'roleChanged' && effect.reason.code === 'ELEADERREMOVED',
        );
        if (!isRemoved) return effects;
        Object.assign(state, { role, leader });
        return effects.filter(
          (effect) =>
            effect.type !== 'roleChanged' &&
            !(effect.type === 'send' && effect.message.type === 'timeoutNow'),
        );
      },
    },
    settings: MEMBERS_CHANGE,
  },
];

/** Runs a step that treats the latest configuration as committed. */
function asIfSettled<Result>(state: RaftState, run: () => Result): Result {
  const { configurations } = state;
  const latest = configurations.latest.bind(configurations);
  configurations.latest = () => ({ ...latest(), index: LogIndex(0) });
  try {
    return run();
  } finally {
    Reflect.deleteProperty(configurations, 'latest');
  }
}
