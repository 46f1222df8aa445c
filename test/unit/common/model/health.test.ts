import { expect, it } from '@jest/globals';
import { healthOf } from '../../../../common/model/health.ts';

const PEERS = ['a:1', 'b:1', 'c:1'];

it('misses no leader while no server belongs to a group', () => {
  const status = { problems: [], unavailableVoters: [], readonly: false };
  const members = [{ peer: 'a:1', isVoter: false, status }];
  expect(healthOf({ group: 'G', leader: null, term: 0, members })).toMatchObject({
    title: 'Waiting to be added',
    text: expect.stringMatching(/add_peer.*bootstrap/),
  });
});

it.each([
  { silent: ['a:1'], unavailable: [], title: 'Leader unreachable', text: 'calls wait' },
  { silent: ['b:1', 'c:1'], unavailable: ['b:1', 'c:1'], title: 'No majority', text: 'Start the' },
  { silent: ['b:1', 'c:1'], unavailable: [], title: 'Degraded', text: 'Too few voters respond' },
])('is "$title" if $silent do not respond', ({ silent, unavailable, title, text }) => {
  const status = { problems: [], unavailableVoters: unavailable, readonly: false };
  const members = PEERS.map((peer) => ({
    peer,
    isVoter: true,
    status: silent.includes(peer) ? undefined : status,
  }));
  expect(healthOf({ group: 'G', leader: 'a:1', term: 2, members })).toMatchObject({
    title,
    text: expect.stringContaining(text),
  });
});
