import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import {
  bindMembers,
  configurationOf,
  ConfigurationManager,
  initialRecord,
  isBoundTo,
  isVoter,
  membersOf,
  votersChanged,
} from '../../../../../server/raft/core/configuration.ts';
import { Incarnation, LogIndex, Term, type PeerId } from '../../../../../common/model/ids.ts';
import type { IndexedConfiguration } from '../../../../../server/raft/core/membership.ts';
import { letterOf, peer } from '../../../../support/raft/core-cluster.ts';

const peersOf = (letters: string): ReadonlySet<PeerId> => new Set(letters.split('').map(peer));

/** Creates a configuration at `index`, identified by its fence. */
function at(index: number, fence = index, outgoing?: string): IndexedConfiguration {
  const configuration = {
    ...configurationOf(peersOf('abc')),
    ...(outgoing !== undefined && { outgoing: peersOf(outgoing) }),
  };
  return { ...initialRecord(new Set()), configuration, fence, index: LogIndex(index) };
}

type Operation =
  | { readonly type: 'append'; readonly gap: number; readonly joint: boolean }
  | { readonly type: 'truncate' | 'commit' | 'compact' | 'snapshot'; readonly share: number };

const share = fc.double({ min: 0, max: 1, maxExcluded: true, noNaN: true });
const operations: fc.Arbitrary<readonly Operation[]> = fc.array(
  fc.oneof(
    {
      weight: 3,
      arbitrary: fc.record({
        type: fc.constant('append' as const),
        gap: fc.integer({ min: 1, max: 3 }),
        joint: fc.boolean(),
      }),
    },
    {
      weight: 3,
      arbitrary: fc.record({
        type: fc.constantFrom(
          'truncate' as const,
          'commit' as const,
          'compact' as const,
          'snapshot' as const,
        ),
        share,
      }),
    },
  ),
  { maxLength: 30 },
);

/** Reference model: all configurations that were appended and not truncated, and the log bounds. */
class NaiveManager {
  entries: IndexedConfiguration[] = [at(0)];
  lastIndex = 0;
  committed = 0;
  compacted = 0;

  at(index: number): IndexedConfiguration | undefined {
    return this.entries.findLast((entry) => entry.index <= index);
  }
}

function perform(manager: ConfigurationManager, naive: NaiveManager, operation: Operation): void {
  const between = (low: number, high: number, part: number): number =>
    low + Math.floor(part * (high - low + 1));
  const { committed, compacted, lastIndex } = naive;
  switch (operation.type) {
    case 'append': {
      naive.lastIndex += operation.gap;
      const fence = naive.entries.length * 1_000 + naive.lastIndex;
      const entry = at(naive.lastIndex, fence, operation.joint ? 'abd' : undefined);
      manager.append(entry, Term(1));
      naive.entries.push(entry);
      break;
    }
    case 'truncate': {
      const from = between(committed + 1, lastIndex, operation.share);
      if (from > lastIndex) break;
      const kept = naive.entries.filter(({ index }) => index < from);
      expect(manager.truncateFrom(LogIndex(from))).toBe(kept.length < naive.entries.length);
      naive.entries = kept;
      naive.lastIndex = from - 1;
      break;
    }
    case 'commit':
      naive.committed = between(committed, lastIndex, operation.share);
      break;
    case 'compact':
      naive.compacted = between(compacted, committed, operation.share);
      manager.compactTo(LogIndex(naive.compacted));
      break;
    case 'snapshot': {
      // An installed snapshot may cover entries beyond the local commit index.
      const index = between(committed, lastIndex, operation.share);
      const base = naive.at(index);
      if (base === undefined) break;
      manager.restart(base, Term(1), LogIndex(index));
      naive.committed = index;
      naive.compacted = index;
      break;
    }
  }
}

function expectSame(manager: ConfigurationManager, naive: NaiveManager): void {
  expect(manager.latest()).toEqual(naive.entries.at(-1));
  for (let index = naive.compacted; index <= naive.lastIndex + 1; index++) {
    const active = naive.at(index);
    expect(manager.at(LogIndex(index))).toEqual(active);
    const later = naive.entries.filter((entry) => entry.index > index);
    expect(manager.since(LogIndex(index))).toEqual([active, ...later]);
  }
  const stable = naive.entries.findLast(
    ({ index, configuration }) => index <= naive.committed && configuration.outgoing === undefined,
  );
  // A stable configuration is no longer known once it is compacted behind a joint one.
  const known = stable !== undefined && stable.index >= manager.at(LogIndex(naive.compacted)).index;
  if (known) expect(manager.committedStable(LogIndex(naive.committed))).toEqual(stable);
}

describe('ConfigurationManager', () => {
  it('configurationManager, configurationChanges: tracks the active configuration through appends, truncations, compactions and snapshots', async () => {
    await fc.assert(
      fc.property(operations, (plan) => {
        const manager = new ConfigurationManager(at(0), []);
        const naive = new NaiveManager();
        for (const operation of plan) {
          perform(manager, naive, operation);
          expectSame(manager, naive);
        }
      }),
      { numRuns: 300 },
    );
  });

  it.each([
    ['kept in memory', new ConfigurationManager(at(0), [at(2), at(5), at(6)])],
    ['opened above a snapshot', new ConfigurationManager(at(2), [at(2), at(5), at(6)])],
  ])('truncating two configurations restores the one before both: %s', (_, manager) => {
    expect(manager.truncateFrom(LogIndex(5))).toBe(true);
    expect(manager.latest()).toEqual(at(2));
    expect(manager.truncateFrom(LogIndex(3))).toBe(false);
  });

  it('ignores log entries that the snapshot covers', () => {
    const manager = new ConfigurationManager(at(5, 99), [at(2), at(5), at(6)]);
    expect(manager.at(LogIndex(5)).fence).toBe(99);
    manager.truncateFrom(LogIndex(6));
    expect(manager.latest().fence).toBe(99);
  });

  describe('after reset_peers', () => {
    const reset = (): ConfigurationManager => {
      const manager = new ConfigurationManager(at(0), [at(2), at(4)]);
      manager.override({ record: initialRecord(peersOf('z')), sinceTerm: Term(5) });
      return manager;
    };
    const lettersOf = (manager: ConfigurationManager): string[] =>
      [...manager.latest().configuration.voters].map(letterOf);

    it('activates the new voters at the index of the latest entry', () => {
      const manager = reset();
      expect(lettersOf(manager)).toEqual(['z']);
      expect(manager.latest().index).toBe(4);
      expect(manager.since(LogIndex(0))).toEqual([manager.latest()]);
    });

    it.each([
      [
        'an entry',
        (manager: ConfigurationManager) => {
          manager.append(at(7), Term(5));
        },
      ],
      [
        'a snapshot',
        (manager: ConfigurationManager) => {
          manager.restart(at(7), Term(5), LogIndex(7));
        },
      ],
    ])('replaces the new voters with %s from a new leader', (_, replace) => {
      const manager = reset();
      replace(manager);
      expect(manager.latest()).toEqual(at(7));
    });

    it('keeps the new voters when entries of the previous lineage arrive', () => {
      const manager = reset();
      manager.append(at(7), Term(4));
      manager.restart(at(8), Term(4), LogIndex(8));
      expect(lettersOf(manager)).toEqual(['z']);
      expect(manager.latest().index).toBe(8);
    });

    it('restores the new voters when the entry that replaced them is truncated', () => {
      const manager = reset();
      manager.append(at(7), Term(6));
      manager.append(at(9), Term(6));
      manager.truncateFrom(LogIndex(9));
      expect(manager.latest()).toEqual(at(7));
      manager.truncateFrom(LogIndex(7));
      expect(lettersOf(manager)).toEqual(['z']);
    });

    it.each([
      ['before', 4, 'z'],
      ['after', 5, 'abc'],
    ])(
      'installs a snapshot from %s the reset over the entry: term %p, voters %p',
      (_, term, voters) => {
        const manager = reset();
        manager.append(at(7), Term(5));
        manager.restart(at(4), Term(term), LogIndex(9));
        expect(lettersOf(manager).join('')).toBe(voters);
      },
    );

    it('drops the new voters when the reset is rolled back', () => {
      const manager = reset();
      expect(manager.isOverridden()).toBe(true);
      manager.endOverride();
      expect(manager.isOverridden()).toBe(false);
      expect(manager.latest()).toEqual(at(4));
    });

    it('keeps the new voters through truncation and compaction', () => {
      const manager = reset();
      manager.truncateFrom(LogIndex(3));
      manager.compactTo(LogIndex(2));
      expect(lettersOf(manager)).toEqual(['z']);
      expect(manager.latest().index).toBe(2);
    });
  });
});

describe('configurations', () => {
  const joint = {
    ...configurationOf(peersOf('abc')),
    outgoing: peersOf('cd'),
    learners: peersOf('l'),
  };

  it('configuration: members are the voters of both halves and the learners; learners do not vote', () => {
    expect([...membersOf(joint)].map(letterOf)).toEqual(['a', 'b', 'c', 'd', 'l']);
    expect('abcdlz'.split('').filter((letter) => isVoter(joint, peer(letter)))).toEqual([
      'a',
      'b',
      'c',
      'd',
    ]);
  });

  it.each([
    ['abc', 'abc', 0],
    ['abc', 'abcd', 1],
    ['abc', 'ab', 1],
    ['abc', 'abd', 2],
    ['abc', 'def', 6],
    ['', 'a', 1],
  ])('from %p to %p: %i voters differ', (before, after, count) => {
    expect(votersChanged(peersOf(before), peersOf(after))).toBe(count);
    expect(votersChanged(peersOf(after), peersOf(before))).toBe(count);
  });

  it('bindMembers never rebinds a member, and drops non-members', () => {
    const [first, second] = [Incarnation('first'), Incarnation('second')];
    const bound = {
      ...joint,
      incarnations: new Map([
        [peer('a'), first],
        [peer('z'), first],
      ]),
    };
    const { incarnations } = bindMembers(bound, (id) =>
      'abz'.includes(letterOf(id)) ? second : undefined,
    );
    expect([...incarnations]).toEqual([
      [peer('a'), first],
      [peer('b'), second],
    ]);
  });

  it('an unbound member counts with any incarnation, a bound one only with its own', () => {
    const bound = { ...joint, incarnations: new Map([[peer('a'), Incarnation('own')]]) };
    expect(isBoundTo(bound, peer('a'), Incarnation('own'))).toBe(true);
    expect(isBoundTo(bound, peer('a'), Incarnation('other'))).toBe(false);
    expect(isBoundTo(bound, peer('b'), Incarnation('other'))).toBe(true);
  });
});
