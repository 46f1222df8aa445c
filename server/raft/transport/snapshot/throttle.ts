import type { Clock } from '../../node/clock.ts';
import { pause } from '../pause.ts';
import type { SnapshotCopyClient } from '../transport.ts';

/** Whoever needs another snapshot so soon after the last one is not catching up. */
export const BEHIND_AGAIN_MS = 60_000;
const MILLISECONDS = 1_000;

type Copy = { readonly client: SnapshotCopyClient; readonly clock: Clock };

/**
 * Has `fetch` ask for no more than `bytesPerSecond`, so that the leader has time for its callers (braft
 * ThroughputSnapshotThrottle); 0: no limit. For one node.
 *
 * While a snapshot is on its way its leader may go, or compact its log past it. The next one then comes at full
 * speed: a throttle never keeps a member behind for good.
 */
export function throttled<Tools>(
  fetch: (copy: Tools & Copy) => Promise<void>,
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
