import { expect, it } from '@jest/globals';
import { FleetingMap } from '../../../../common/scheduling/fleeting-map.ts';

it('keeps the order of insertion, also for a replaced value', () => {
  const map = new FleetingMap<number, string[]>();
  for (const key of [3, 1, 2]) map.set(key, [`first ${key}`]);
  map.set(3, ['second 3']);
  map.delete(1);
  map.delete(9);
  expect([...map.values()].flat()).toEqual(['second 3', 'first 2']);
  expect([map.size, map.get(1), map.get(2)]).toEqual([2, undefined, ['first 2']]);
});

it('visits a value that is added during an iteration, and none that is deleted', () => {
  const map = new FleetingMap<string, string[]>();
  for (const key of ['a', 'b']) map.set(key, [key]);
  const visited = [];
  for (const [value] of map.values()) {
    visited.push(value);
    map.delete('b');
    map.set('c', ['c']);
  }
  expect(visited).toEqual(['a', 'c']);
});
