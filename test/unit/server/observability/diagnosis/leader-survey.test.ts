import { afterEach, beforeEach, expect, it, jest } from '@jest/globals';
import { toPeerId } from '../../../../../common/model/peer-id.ts';
import type { Problem, ProblemKind } from '../../../../../common/model/problem.ts';
import { peerId } from '../../../../../operator/api/names.ts';
import { problemViews } from '../../../../../operator/observation/group/problems.ts';
import { LeaderSurvey } from '../../../../../server/observability/diagnosis/leader-survey.ts';
import { LEADER_STATUS } from '../../../../support/raft/leader-status.ts';

const CLUSTER = { namespace: 'shop', name: 'c' };
const idOf = (number: number) => toPeerId(peerId(CLUSTER, number));

type Group = {
  readonly size?: number;
  /** The time of a member's nth call to another, or undefined if it fails. Member 0 leads. */
  readonly ms: (ends: readonly number[], call: number) => number | undefined;
  readonly problems?: Readonly<Record<number, ProblemKind>>;
};

/** Runs the surveys of all members for 15 seconds, and returns each finding that any has had. */
async function findingsOf({ size = 3, ms, problems = {} }: Group): Promise<readonly string[]> {
  const peers = Array.from({ length: size }, (_, number) => idOf(number));
  const problemsOf = (number: number): Problem[] => {
    const kind = problems[number];
    return kind === undefined ? [] : [{ kind, peer: '', message: '', active: true }];
  };
  const surveys: readonly LeaderSurvey[] = peers.map((_, from) => {
    const calls = peers.map(() => 0);
    return new LeaderSurvey({
      group: 'Atomic',
      now: () => Date.now(),
      fetchStatus: async (peer) => {
        const to = peers.indexOf(peer);
        calls[to] = (calls[to] ?? 0) + 1;
        const delayMs = ms([from, to], calls[to]);
        if (delayMs === undefined) throw new Error('unreachable');
        await new Promise((resolve) => setTimeout(resolve, delayMs));
        return { slowLeader: surveys[to]?.slowLeader, problems: problemsOf(to) };
      },
    });
  });
  const indexed = LEADER_STATUS.configuration;
  const configuration = {
    ...indexed,
    configuration: { ...indexed.configuration, voters: new Set(peers) },
  };
  const findings = new Set<string>();
  for (let second = 0; second < 15; second++) {
    for (const [number, survey] of surveys.entries()) {
      const member = {
        peer: idOf(number),
        leader: idOf(0),
        configuration,
        problems: problemsOf(number),
      };
      survey.endInterval(member, true);
      if (survey.finding !== undefined) findings.add(survey.finding.message);
    }
    await jest.advanceTimersByTimeAsync(1_000);
  }
  return [...findings];
}

const slowAt = (member: number) => (ends: readonly number[]) => (ends.includes(member) ? 200 : 2);

beforeEach(() => {
  jest.useFakeTimers();
});

afterEach(() => {
  jest.useRealTimers();
});

it.each<[string, Group, number]>([
  ['its links are slow', { ms: slowAt(0) }, 1],
  [
    'lost packets delay one call in twelve',
    { ms: (ends, call) => (call % 12 === 0 ? slowAt(0)(ends) : 2) },
    1,
  ],
  [
    'its links are slow, and one of five is down',
    { size: 5, ms: (ends) => (ends.includes(1) ? undefined : slowAt(0)(ends)) },
    2,
  ],
  [
    'its links and one disk of five are slow',
    { size: 5, ms: slowAt(0), problems: { 1: 'SlowDisk' } },
    2,
  ],
])('names the leader and a successor if %s', async (_name, group, successor) => {
  const findings = await findingsOf(group);
  expect(findings).toEqual([expect.stringContaining(`the leader ${idOf(0)} responds slowly`)]);
  const [message = ''] = findings;
  expect(message).toContain(`--peer=${idOf(successor)}`);
  const problems = [{ kind: 'SlowLeader', peer: idOf(0), message, active: true }];
  expect(problemViews(CLUSTER, 0, [{ peerId: idOf(1), problems }])[0]?.message).toContain(
    `\`kubectl atomic transfer-leader c -n shop --to c-${successor}\``,
  );
});

it.each<[string, Group]>([
  ['no link is slow', { ms: () => 2 }],
  ['every link is slow', { ms: () => 200 }],
  ['its links are only a little slower', { ms: (ends) => (ends.includes(0) ? 120 : 80) }],
  ['one follower is slow', { ms: slowAt(1) }],
  ['one of its links is slow', { ms: (ends) => (ends.includes(2) ? 2 : 200) }],
  [
    'two of its four links are slow',
    { size: 5, ms: (ends) => (Math.max(...ends) < 3 ? slowAt(0)(ends) : 2) },
  ],
  ['there is only one follower', { size: 2, ms: slowAt(0) }],
  ['the other follower is down', { ms: (ends) => (ends.includes(2) ? undefined : 200) }],
  ["the followers' disks are slow", { ms: slowAt(0), problems: { 1: 'SlowDisk', 2: 'SlowDisk' } }],
  ['scripts keep it busy', { ms: slowAt(0), problems: { 0: 'SlowScripts' } }],
])('does not blame the leader if %s', async (_name, group) => {
  expect(await findingsOf(group)).toEqual([]);
});
