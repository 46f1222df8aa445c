import { describe, expect, it } from '@jest/globals';
import { step } from '../../server/raft/core/index.ts';
import { CASES } from './scenarios.ts';
import { search } from './search.ts';

describe.each(CASES)('$name', (scenario) => {
  it('is safe in every state, and has the expected number of states', () => {
    const { states, histories } = search(scenario, step);

    const commits = [...histories].flatMap(({ committed }) =>
      committed.map(({ entry, term }) => `${entry} in term ${term}`),
    );
    const unreached = scenario.commits.filter((goal) => !commits.some((one) => goal.test(one)));
    expect(unreached).toEqual([]);
    expect(states).toBe(scenario.states);
  });

  it(`finds a core that ${scenario.bug.name}`, () => {
    const failure = /leads term \d+ without the committed entry .*\n1\. /;
    expect(() => search(scenario, scenario.bug.step)).toThrow(failure);
  });
});

it('prints a shortest sequence that fails', () => {
  const scenario = CASES.find(({ name }) => name === 'Remove two of three voters');
  expect(() => scenario && search(scenario, scenario.bug.step)).toThrow(
    [
      'b leads term 2 without the committed entry 3@1 a,b[a,b]',
      '1. a is asked to remove c',
      '2. a is asked to remove b',
      '3. b times out',
      '4. b receives from c: preVoteReply term=1 granted',
      '5. c receives from b: vote term=2 last=2@1',
      '6. b receives from c: voteReply term=2 granted',
    ].join('\n'),
  );
});
