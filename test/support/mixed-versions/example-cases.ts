// The example of each operation. A group serves it once all members have it, and rejects a write before.
import { status } from '@grpc/grpc-js';
import { expect } from '@jest/globals';
import { layoutOf, OPERATION_TYPES } from '../../../common/counters/operations/table.ts';
import { commandNameOf, commandOf, EXAMPLES, setupOf } from '../counters/operation-examples.ts';
import { LATEST_RELEASE, RELEASES, type VersionNumber } from '../releases/releases.ts';
import { logIn } from './member-caller.ts';
import type { Target } from './target.ts';

const KEY = 'example';
/** Later than every release. */
const UNRELEASED: VersionNumber = `${Number.parseInt(LATEST_RELEASE.version) + 1}.0.0`;

/** released-operations.test.ts checks that the format of a release has exactly its operations. */
const CASES = OPERATION_TYPES.map((type) => ({
  ...EXAMPLES[type],
  since: RELEASES.find(({ format }) => format >= layoutOf(type).since)?.version ?? UNRELEASED,
}));

/** The first version that has each example, by the path of its method and by the name of its command. */
export const EXAMPLES_SINCE: ReadonlyMap<string, VersionNumber> = new Map(
  CASES.flatMap((example) =>
    [example.grpc.method.path, commandNameOf(example)].map((name) => [name, example.since]),
  ),
);

export async function runExampleCases(target: Target): Promise<void> {
  const { member, keyspace: user } = target;
  using writer = await logIn(member.server, user);
  for (const example of CASES) {
    const { since, access, grpc, redis } = example;
    const isServed = target.groupHas(since);
    // Whether a new read is served depends on which member answers it.
    if (!isServed && access === 'read') continue;

    await writer.call(...setupOf(example, KEY));
    const { path } = grpc.method;
    const response = await member.call(grpc.method, KEY, { user }).catch((error: unknown) => error);
    const expected = isServed ? grpc.response : { code: rejectionOf(target, since) };
    expect({ path, response }).toMatchObject({ path, response: expected });

    await writer.call(...setupOf(example, KEY));
    const reply = await writer.call(...commandOf(example, KEY));
    expect([redis[0], reply]).toEqual([
      redis[0],
      expect.stringMatching(isServed ? redis[1] : /^-ERR/),
    ]);
  }
}

function rejectionOf({ memberHas, leaderHas }: Target, since: VersionNumber): status {
  if (!memberHas(since)) return status.UNIMPLEMENTED;
  return leaderHas(since) ? status.FAILED_PRECONDITION : status.INVALID_ARGUMENT;
}
