import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { DONE } from '../../../common/counters/results.ts';
import { needsRange, type RangeGrant } from '../../../common/counters/sequences.ts';
import { AtomicState } from '../../../server/atomic/state/atomic-state.ts';
import { Counters } from '../../../server/atomic/state/counters.ts';
import { Keyspaces } from '../../../server/atomic/state/keyspaces.ts';
import type { SequenceChange } from '../../../server/atomic/state/sequences/sequence-encoding.ts';
import { Sequence } from '../../../server/atomic/state/sequences/sequence.ts';
import { CounterCursor } from '../../../server/atomic/state/values/cursor.ts';
import type { BackupFolder } from '../../../server/backup/store.ts';
import { RangeRecords } from '../../../server/backup/ranges/range-records.ts';
import { World } from './world.ts';

const SEEDS = 12;
const MUTANT_SEEDS = 60;

afterEach(() => {
  jest.restoreAllMocks();
});

it('repeats no number', async () => {
  let issued = 0;
  for (let seed = 1; seed <= SEEDS; seed++) {
    const world = new World(seed);
    await world.run();
    expect({ seed, repeated: world.repeated }).toEqual({ seed, repeated: undefined });
    issued += world.issued.size;
  }
  expect(issued).toBeGreaterThan(SEEDS * 100);
});

type Method = (...parameters: never[]) => unknown;

/** Replaces a method with what `mutate` makes of it. */
function wrap<Target extends Record<Name, Method>, Name extends string>(
  prototype: Target,
  name: Name,
  mutate: (target: Target, real: Target[Name]) => Target[Name],
): void {
  const real = prototype[name];
  jest.spyOn(prototype as Record<string, Method>, name as string).mockImplementation(function (
    this: Target,
    ...parameters
  ) {
    return mutate(this, real.bind(this) as Target[Name])(...parameters);
  });
}

function changeGrants(change: (grant: RangeGrant, sequence: Sequence) => RangeGrant): void {
  wrap(Sequence.prototype, 'grant', (sequence, real) => (grant) => real(change(grant, sequence)));
}

function changeEntries(
  change: (entry: SequenceChange, state: AtomicState) => SequenceChange,
): void {
  wrap(
    AtomicState.prototype,
    'applyChange',
    (state, real) => (entry) => real(change(entry, state)),
  );
}

/** Lets the exchanges that store some values ignore the rules. */
function allowExchanges(isAllowed: (value: bigint) => boolean): void {
  let isExempt = false;
  wrap(CounterCursor.prototype, 'find', (_, real) => (row) => {
    const operation = row.operation();
    isExempt = operation.type === 'exchange' && isAllowed(operation.value);
    real(row);
  });
  wrap(Sequence.prototype, 'matches', (_, real) => (words, at) => {
    if (!real(words, at)) return false;
    const isCovered = !isExempt;
    isExempt = false;
    return isCovered;
  });
}

/** Changes the folders of records that the commands use. */
function changeFolders({ bucket }: World, change: (folder: BackupFolder) => BackupFolder): void {
  const real = bucket.folder.bind(bucket);
  bucket.folder = (gate, path) =>
    path === 'sequences/default/' ? change(real(gate, path)) : real(gate, path);
}

/** Each skips one rule of docs/design/service.md#sequences. `all` changes the code, and `each` one world. */
const MUTANTS: Record<string, { all?: () => void; each?: (world: World) => void }> = {
  'issues beyond the ceiling': {
    all: () =>
      jest
        .spyOn(Sequence.prototype, 'checkAdd')
        .mockImplementation((_, delta) => (delta > 0n ? DONE : 0)),
  },
  'ignores the floor': {
    all: () => jest.spyOn(Sequence.prototype, 'startOf').mockImplementation((value) => value),
  },
  'lets a user set any value': {
    all: () => {
      allowExchanges(() => true);
    },
  },
  'lets a user initialize a key that has issued numbers': {
    all: () => {
      allowExchanges((value) => value === 0n);
    },
  },
  'lets the administrator lower a key': {
    all: () => {
      wrap(Counters.prototype, 'setSequence', (counters, real) => (key, database, value) => {
        counters.deleteSequence(key, database);
        return real(key, database, value);
      });
    },
  },
  'forgets the ranges that a restore without rules has found': {
    all: () => {
      changeEntries((entry) => (entry.type === 'open' ? { ...entry, ends: [] } : entry));
    },
  },
  'keeps the floor after a range of another group': {
    all: () => {
      changeGrants((grant, { image }) =>
        image.state === 'open' && grant.from > image.ceiling
          ? { ...grant, from: image.ceiling }
          : grant,
      );
    },
  },
  'accepts a grant with another token': {
    all: () => {
      changeGrants((grant, { image }) => ({ ...grant, token: image.token }));
    },
  },
  'accepts a grant below the ceiling': {
    all: () => {
      changeEntries((entry, { sequences }) => {
        const rules = sequences.rules.map((rule) =>
          entry.type === 'grant' && entry.token === rule.token && entry.from < rule.ceiling
            ? { ...rule, ceiling: 0n }
            : rule,
        );
        sequences.restore({ ...sequences.image(), rules });
        return entry;
      });
    },
  },
  'does not close the rules in a new lineage': {
    all: () => {
      changeEntries((entry, { sequences, opening }) => {
        if (entry.type === 'open' && sequences.rules.length > 0) opening.lineage = entry.lineage;
        return entry;
      });
    },
  },
  'does not close the rules that the state lacks': {
    all: () => {
      changeEntries((entry) => (entry.type === 'open' ? { ...entry, rules: [] } : entry));
    },
  },
  'does not close the rules of a deleted keyspace': {
    all: () => {
      wrap(Keyspaces.prototype, 'delete', (keyspaces) => (name) => {
        keyspaces.get(name)?.clear();
        return true;
      });
    },
  },
  'returns a stored result of a lost history': {
    all: () => jest.spyOn(Counters.prototype, 'openingsOf').mockReturnValue(0),
  },
  'reads only the ranges of the same prefix': {
    all: () => {
      wrap(RangeRecords.prototype, 'take', (_, real) => (status) => {
        // Neither prefix then starts with the other.
        return real({ ...status, prefix: `${status.prefix.length}${status.prefix}` });
      });
    },
  },
  'grants a range that it has not recorded': {
    each: (world) => {
      changeFolders(world, (folder) => ({ ...folder, createFile: () => Promise.resolve(true) }));
    },
  },
  'does not record a ceiling that the destination lacks': {
    each: (world) => {
      world.mutateGroup = (group) => ({
        listSequences: async () => (await group.listSequences()).filter(needsRange),
        grantRange: (grant) => group.grantRange(grant),
      });
    },
  },
};

describe('finds a repeated number if the product', () => {
  it.each(Object.entries(MUTANTS))('%s', async (_, { all, each }) => {
    all?.();
    let repeated: string | undefined;
    for (let seed = 1; seed <= MUTANT_SEEDS && repeated === undefined; seed++) {
      const world = new World(seed);
      each?.(world);
      await world.run();
      ({ repeated } = world);
    }
    expect(repeated).toBeDefined();
  });
});
