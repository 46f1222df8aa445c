import { isMemberOnly } from '../../../proto/counters/row-reader.ts';
import type { PeerId } from '../../../proto/model/ids.ts';
import { decodeCommand } from '../../../server/atomic/state/command.ts';
import type { Effect } from '../../../server/raft/core/effect.ts';
import { check } from './violation.ts';

/** Checks that a server which is not upgraded writes no rows of format version 3 to its log. */
export function checkNoVersion3(peer: PeerId, effects: readonly Effect[]): void {
  const entries = effects.flatMap((effect) =>
    effect.type === 'persist' ? effect.write.entries : [],
  );
  for (const entry of entries) {
    const command = entry.kind === 'data' ? decodeCommand(entry.data) : undefined;
    if (command?.type !== 'writes') continue;
    check(
      command.batches.every(({ rows }) => !isMemberOnly(rows)),
      'activation',
      () => `${peer} is not upgraded, but got rows of format version 3 at ${entry.id.index}`,
    );
  }
}
