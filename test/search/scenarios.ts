import {
  LogIndex,
  step,
  Term,
  type MembershipChange,
  type PeerId,
} from '../../server/raft/core/index.ts';
import { configurationOfState } from '../../server/raft/core/state.ts';
import { mutantOf } from '../simulation/mutants/all-mutants.ts';
import { committing, heldBy } from '../simulation/mutants/steps.ts';
import { NOW, type Input } from './member.ts';
import { TIMEOUT, WRITE, type Scenario } from './search.ts';

/** A scenario, with the evidence that its search is worth running. */
export type Case = Scenario & {
  readonly name: string;
  /** The size of the search. A smaller one may mean that it has stopped exploring something. */
  readonly states: number;
  /** Each must match an entry that some run commits, in the form `INDEX@TERM CONTENT in term N`. */
  readonly commits: readonly RegExp[];
  readonly bug: { readonly name: string; readonly step: typeof step };
};

const peer = (letter: string): PeerId => letter as PeerId;
const peers = (letters: string): PeerId[] => letters.split('').map(peer);

/** Gives an input to `a`. Only the members `among` get the resulting messages before the search. */
function atA(input: Input, among = ''): Scenario['preparation'][number] {
  return { at: peer('a'), input, among: peers(among) };
}

function request(text: string, target: MembershipChange['target']): Input {
  return {
    text: `is asked to ${text}`,
    event: { type: 'changeMembership', now: NOW, requestId: 0, change: { target } },
  };
}

function remove(letter: string): Input {
  return request(`remove ${letter}`, { type: 'removeVoter', peer: peer(letter) });
}

function simulatorBug(name: string): Case['bug'] {
  return { name, step: mutantOf(name).bug.step ?? step };
}

const ADD_D = request('add d', { type: 'addVoter', peer: peer('d') });
const REPLACE_C = request('replace c with d', {
  type: 'changeVoters',
  voters: new Set(peers('abd')),
});

/** As in the operator's plan, all survivors get the same voters, a new term and the end of the best log. */
const RESET: Input = {
  text: 'is reset',
  event: {
    type: 'resetPeers',
    now: NOW,
    requestId: 0,
    voters: new Set(peers('efg')),
    term: Term(2),
    lastLog: { term: Term(1), index: LogIndex(5) },
  },
};

/** Every preparation first elects `a` in term 1. */
export const CASES: readonly Case[] = [
  {
    name: 'Add a fourth voter',
    voters: peers('abc'),
    preparation: [atA(TIMEOUT, 'abc')],
    running: peers('abcd'),
    crashing: peers('a'),
    requests: [ADD_D],
    bounds: { timeouts: 1, crashes: 1, writes: 0 },
    states: 56_773,
    commits: [/@1 a,b,c,d\[.* in term 1/, /@1 a,b,c,d\[.* in term 2/, /4@2 a,b,c,d\[/],
    bug: {
      name: 'still takes two voters for a majority',
      step: committing((state, matchIndex) =>
        heldBy(configurationOfState(state).voters, 2, matchIndex),
      ),
    },
  },
  {
    name: 'Remove two of three voters',
    voters: peers('abc'),
    preparation: [atA(TIMEOUT, 'abc')],
    running: peers('abc'),
    crashing: peers('a'),
    requests: [remove('c'), remove('b')],
    bounds: { timeouts: 2, crashes: 1, writes: 0 },
    states: 210_293,
    commits: [/@1 a\[.* in term 1/, /@1 a,b\[.* in term 2/, /@3 a\[/],
    bug: simulatorBug('starts a membership change while another is pending'),
  },
  {
    name: 'Remove the leader of four voters, during a write',
    voters: peers('abcd'),
    preparation: [atA(TIMEOUT, 'abcd'), atA(remove('a')), atA(WRITE)],
    running: peers('abcd'),
    crashing: [],
    requests: [],
    bounds: { timeouts: 1, crashes: 0, writes: 0 },
    states: 131_671,
    commits: [/@1 b,c,d\[.* in term 1/, /@1 "x" in term 1/, /@1 "x" in term 2/, /@3 b,c,d\[/],
    bug: {
      name: 'counts itself while it is being removed',
      step: committing((state, matchIndex) => {
        const { voters } = configurationOfState(state);
        const counted = new Set([...voters, state.options.id]);
        return heldBy(counted, Math.floor(voters.size / 2) + 1, matchIndex);
      }),
    },
  },
  {
    name: 'Replace one of three voters in a joint change',
    voters: peers('abc'),
    preparation: [atA(TIMEOUT, 'abc'), atA(REPLACE_C, 'ad')],
    running: peers('abcd'),
    crashing: peers('a'),
    requests: [],
    bounds: { timeouts: 1, crashes: 1, writes: 0 },
    states: 253_314,
    slowLeader: true,
    commits: [/@1 a,b,d\[.* in term 1/, /@1 a,b,d<-a,b,c.* in term 2/, /@2 a,b,d\[/],
    bug: simulatorBug('counts only the new majority in joint consensus'),
  },
  {
    // Of the survivors, only `e` has the committed write, and `f` and `g` are a majority without it.
    // The lineages keep the other four out. The reset cannot keep an entry that no survivor has.
    name: 'Reset three survivors of seven voters',
    voters: peers('abcdefg'),
    preparation: [
      atA(TIMEOUT, 'abcdefg'),
      atA(WRITE, 'abcde'),
      ...peers('efg').map((at) => ({ at, input: RESET, among: [] })),
    ],
    running: peers('efg'),
    crashing: peers('efg'),
    requests: [],
    bounds: { timeouts: 2, crashes: 1, writes: 1 },
    states: 441_475,
    commits: [/5@1 "x" in term 1/, /@3 "x"/, /@4 e,f,g\[/],
    bug: {
      name: "ignores the plan's last entry",
      step: (state, event) => {
        state.configurations.leaderLogMin = () => undefined;
        return step(state, event);
      },
    },
  },
];
