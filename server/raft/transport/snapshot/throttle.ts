import { pause } from '../../../../common/scheduling/pause.ts';
import type { Clock } from '../../clock/clock.ts';
import type { SnapshotCopyClient } from '../transport.ts';

/** A node that needs another snapshot within this time is not catching up. */
export const BEHIND_AGAIN_MS = 60_000;
const MILLISECONDS = 1_000;

type Copy = { readonly client: SnapshotCopyClient; readonly clock: Clock };

/**
 * Limits one node's snapshot downloads to `bytesPerSecond`, so that the leader keeps capacity for
 * clients (braft ThroughputSnapshotThrottle). 0 disables the limit. It is lifted while commits wait
 * for this node.
 *
 * During a download the leader may change or compact its log, which requires another snapshot. That
 * one is not throttled, so that the limit cannot keep a member behind forever.
 */
export function throttled<Options>(
  fetch: (copy: Options & Copy) => Promise<void>,
  bytesPerSecond: number,
): typeof fetch {
  if (bytesPerSecond === 0) return fetch;
  let endedAt = Number.NEGATIVE_INFINITY;
  return async (copy) => {
    const { clock } = copy;
    const isBehindAgain = clock.now() - endedAt < BEHIND_AGAIN_MS;
    try {
      await fetch(isBehindAgain ? copy : { ...copy, client: paced(copy, bytesPerSecond) });
    } finally {
      endedAt = clock.now();
    }
  };
}

function paced({ client, clock }: Copy, bytesPerSecond: number): SnapshotCopyClient {
  let nextAt: number = clock.now();
  return {
    list: (signal) => client.list(signal),
    async read(name, offset, options) {
      if (client.isUrgent?.() === true) return client.read(name, offset, options);
      const now = clock.now();
      const dueAt = Math.max(now, nextAt);
      nextAt = dueAt + (options.bytesMax * MILLISECONDS) / bytesPerSecond;
      if (dueAt > now) await pause(clock, dueAt - now, options.signal);
      return client.read(name, offset, options);
    },
    close() {
      client.close();
    },
  };
}
