import { expect, it } from '@jest/globals';
import { spread } from '../../../../../operator/cluster/diagnose/spread.ts';
import type { Observed } from '../../../../../operator/observation/observed.ts';
import { group, observed, pod, spec, voter } from '../../../../support/operator/observed.ts';

/** Each word of `places` is a voter's node, such as `a1` for a node in zone `a`; `?` is no zone. */
function problemOf(places: string, more: Partial<Observed>): string {
  const pods = places.split(' ').map((node, ordinal) => {
    return pod(ordinal, { node, zone: node.startsWith('?') ? undefined : node.charAt(0) });
  });
  const [found] = spread(observed(pods.length, { pods, ...more }));
  return found === undefined ? 'none' : `${found.kind}: ${found.message}`;
}

const IGNORED = { spec: spec({ disruption: { spread: { zones: 'Ignored' } } }) };
const TOLERATES = 'the cluster tolerates the failure of';
const LAGGING = { group: group([0, 1, voter(2, { participating: false })]) };

it.each<[string, Partial<Observed>, string]>([
  ['a1 b1 c1', {}, 'none'],
  ['a1 b1 c1', LAGGING, 'none'],
  ['a1 a2 b1 b2 c1', {}, 'none'],
  ['a1 a1 b1 b1 c1', {}, 'none'],
  ['a1 a2 b1', {}, `OneZone: ${TOLERATES} 1 node or 0 zones. The failure of zone a`],
  ['a1 a2 a3', {}, `OneZone: ${TOLERATES} 1 node or 0 zones`],
  ['a1 a2 ?1', {}, `OneZone: ${TOLERATES} 1 node (the zones are not known)`],
  ['a1 a1 b1', {}, `OneNode: ${TOLERATES} 0 nodes or 0 zones. The failure of node a1`],
  ['a1 a2 a3', { isSingleZone: true }, 'none'],
  ['a1 a2 b1', IGNORED, 'none'],
  ['?1 ?2 ?3', {}, 'none'],
  ['a1 a1 a1 b1 c1', {}, `OneNode: ${TOLERATES} 0 nodes or 0 zones`],
  ['a1 a2 a3 b1 c1', {}, `OneZone: ${TOLERATES} 2 nodes or 0 zones`],
  ['a1 a2 b1', LAGGING, `OneZone: ${TOLERATES} 0 nodes or 0 zones`],
  ['a1 a2', {}, 'none'],
])('reports voters on %s (case %#)', (places, more, expected) => {
  expect(problemOf(places, more)).toContain(expected);
});

it.each([{}, { hostSpreadDeferred: true }])(
  'advises a move only if a node is free (%j)',
  (more) => {
    const adviceIf = (lacksOtherNode: boolean): string => {
      const pods = [0, 1].map((ordinal) => pod(ordinal, { node: 'a', lacksOtherNode }));
      return JSON.stringify(spread(observed(3, { pods: [...pods, pod(2)], ...more })));
    };
    expect(adviceIf(false)).toContain('to a node that has no member');
    expect(adviceIf(true)).toContain('add a node');
    expect(adviceIf(true)).not.toMatch(/free|a node that has no member/);
  },
);
