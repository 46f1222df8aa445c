import type { Problem, ProblemKind } from './problem.ts';
import { shortPeerIds } from './peer-id.ts';

/** The health of a group, which the status page and `atomic status` show. */
export type Health = {
  /** `bad`: calls fail or data is at risk. `warn`: calls are slow, or a member has a fault. */
  readonly level: 'good' | 'warn' | 'bad';
  /** A few words, such as "Healthy" or "Memory full". */
  readonly title: string;
  /** The evidence, in sentences. The messages of the problems give the remedies. */
  readonly text: string;
};

type GroupFacts = {
  readonly group: string;
  readonly leader: string | null;
  readonly term: number;
  readonly members: readonly {
    readonly peer: string;
    readonly isVoter: boolean;
    /** Undefined if the member is unreachable. */
    readonly status?: MemberFacts | undefined;
  }[];
};

type MemberFacts = {
  /** A later version may report other kinds. */
  readonly problems: readonly (Omit<Problem, 'kind'> & { readonly kind: string })[];
  readonly unavailableVoters: readonly string[];
  /** On the leader, this is also true if a majority is in read-only mode. */
  readonly readonly: boolean;
};

const START_THEM = 'Start the members that do not respond, or repair their network.';

/** The problems that callers notice, most serious first. Any other makes the group "Degraded". */
const HEADLINES: readonly (readonly [ProblemKind, Health['level'], title: string])[] = [
  ['MemoryFull', 'bad', 'Memory full'],
  ['SequenceStopped', 'bad', 'Sequence stopped'],
  ['Overloaded', 'bad', 'Overloaded'],
  ['SlowScripts', 'warn', 'Slow scripts'],
  // A leader sees the slow disks and processors of its followers as slow peers.
  ['SlowProcessor', 'warn', 'Slow processor'],
  ['SlowDisk', 'warn', 'Slow disk'],
  ['SlowLeader', 'warn', 'Slow leader'],
  ['SlowPeers', 'warn', 'Slow peers'],
];

/** What the members report, in the terms that the texts use. */
type Evidence = {
  readonly problems: readonly { readonly kind: string; readonly peer: string }[];
  /** The members that do not respond to the observer. */
  readonly silent: readonly string[];
  readonly voters: readonly string[];
  /** The voters that respond. */
  readonly reachable: readonly string[];
};

/** Derives the health from what the members report. Resolved problems do not count. */
export function healthOf(facts: GroupFacts): Health {
  const { leader, members } = facts;
  const problems = members.flatMap(({ peer, status }) =>
    (status?.problems ?? [])
      .filter((problem) => problem.active)
      .map((problem) => ({ kind: problem.kind, peer: problem.peer || peer })),
  );
  if (problems.some(({ kind }) => kind === 'HistoryConflict')) {
    const text =
      'Acknowledged writes may be lost. Keep every disk until you have chosen a history.';
    return { level: 'bad', title: 'History conflict', text };
  }
  const silent = members.filter(({ status }) => status === undefined).map(({ peer }) => peer);
  const voters = members.filter(({ isVoter }) => isVoter).map(({ peer }) => peer);
  if (voters.length === 0) {
    const text =
      'This server is empty, and belongs to no group yet. Add it with `atomic admin add_peer`, ' +
      'or start a group that has never run with `atomic admin bootstrap`. On Kubernetes, the operator does that.';
    return { level: 'warn', title: 'Waiting to be added', text };
  }
  const reachable = voters.filter((peer) => !silent.includes(peer));
  const evidence = { problems, silent, voters, reachable };
  // Followers name a dead leader until their election timeout.
  return leader === null || silent.includes(leader)
    ? withoutLeader(leader, evidence)
    : withLeader({ ...facts, leader }, evidence);
}

function withoutLeader(named: string | null, evidence: Evidence): Health {
  const { problems, silent, voters, reachable } = evidence;
  // Every member reports that it has no leader, which explains nothing.
  const causes = notesOn(problems.filter(({ kind }) => kind !== 'LeaderUnreachable'));
  const found = [countOf(evidence), ...silent.map(silenceOf), ...causes].join('; ');
  if (named !== null && reachable.length >= majorityOf(voters)) {
    const text = `${found}. If the leader is down, calls wait until the others have elected one.`;
    return { level: 'bad', title: 'Leader unreachable', text: `${text} ${START_THEM}` };
  }
  const text = `${found}. Nothing is accepted until a majority elects a leader.`;
  const remedy = silent.length > 0 ? ' Start the members that do not respond.' : '';
  return { level: 'bad', title: 'No leader', text: text + remedy };
}

function withLeader(facts: GroupFacts & { readonly leader: string }, evidence: Evidence): Health {
  const { leader, term, members } = facts;
  const { problems, silent, voters, reachable } = evidence;
  const leading = members.find(({ peer }) => peer === leader)?.status;
  const unavailable = leading?.unavailableVoters ?? [];
  // A member that the leader still reaches is only hidden from the observer.
  const down = silent.filter((peer) => unavailable.includes(peer));
  const notes = [
    ...silent.map((peer) =>
      down.includes(peer) ? `${shortPeerIds(peer)} is down` : silenceOf(peer),
    ),
    ...unavailable
      .filter((peer) => !down.includes(peer))
      .map((peer) => `${shortPeerIds(peer)} does not count in the fault tolerance`),
    ...notesOn(problems),
  ];
  const found = `${[`${shortPeerIds(leader)} leads term ${term}`, countOf(evidence), ...notes].join('; ')}.`;
  if (down.length > 0 && voters.length - down.length < majorityOf(voters)) {
    const text = `${found} Nothing is accepted without a majority. ${START_THEM}`;
    return { level: 'bad', title: 'No majority', text };
  }
  if (leading?.readonly === true) {
    return { level: 'bad', title: 'Read-only', text: `${found} ${readOnlyRemedy(facts)}` };
  }
  const spare = reachable.filter((peer) => !unavailable.includes(peer)).length - majorityOf(voters);
  const text = silent.length === 0 ? found : `${found} ${outlookOf(spare)} ${START_THEM}`;
  const headline = HEADLINES.find(([kind]) => problems.some((problem) => problem.kind === kind));
  if (headline !== undefined) {
    const [, level, title] = headline;
    return { level, title, text };
  }
  return notes.length > 0
    ? { level: 'warn', title: 'Degraded', text }
    : { level: 'good', title: 'Healthy', text };
}

function readOnlyRemedy({ group, members }: GroupFacts): string {
  const commands = members
    .filter(({ status }) => status?.readonly === true)
    .map(
      ({ peer }) =>
        `atomic admin readonly --group=${group} --peer=${shortPeerIds(peer)} --mode=off`,
    );
  return `To accept writes, run: ${commands.join('; ')}`;
}

function majorityOf(voters: readonly string[]): number {
  return Math.floor(voters.length / 2) + 1;
}

function countOf({ reachable, voters }: Evidence): string {
  return `${reachable.length} of ${voters.length} voters reachable`;
}

function silenceOf(peer: string): string {
  return `${shortPeerIds(peer)} does not respond`;
}

/** `spare` is the number of voters that are known to work, beyond a majority. */
function outlookOf(spare: number): string {
  if (spare < 0) return 'Too few voters respond to tell whether the group serves.';
  if (spare === 0)
    return 'The group still has a majority and serves, but stops if one more voter fails.';
  return `The group still has a majority and serves, even if ${spare} more of its voters fail.`;
}

function notesOn(problems: readonly { readonly kind: string; readonly peer: string }[]): string[] {
  return [...new Set(problems.map(({ peer, kind }) => `${kind} on ${shortPeerIds(peer)}`))];
}
