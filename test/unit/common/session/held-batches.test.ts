import { expect, it } from '@jest/globals';
import { exhausted } from '../../../../common/counters/failure.ts';
import { encodeRows } from '../../../../common/counters/row-writer.ts';
import type { LinkService, WriteCall } from '../../../../common/counters/service.ts';
import { Sender } from '../../../../common/session/sender.ts';
import { ManualClock, settled } from '../../../support/manual-clock.ts';

const NONE = new Uint8Array(0);
const RESULTS = { statuses: NONE, values: NONE, ttls: NONE };

/** A sender whose link takes `capacity` operations at a time. */
class Rig {
  readonly clock = new ManualClock();
  readonly sent: WriteCall[] = [];
  readonly sender: Sender;
  capacity = 1;
  linkRequests = 0;

  constructor() {
    const link: Pick<LinkService, 'write'> = { write: (call) => this.sent.push(call) };
    this.sender = new Sender({
      clock: this.clock,
      role: 'client',
      window: undefined,
      random: () => 1,
      lanes: {
        operationsMax: 1,
        bytesMax: Infinity,
        inFlightMax: Infinity,
        marginMs: 0,
        createPacer: () => ({ schedule: () => undefined }),
      },
      route: {
        linkFor: ({ operations }) => {
          this.linkRequests++;
          const fits = this.sender.operations.sent + operations <= this.capacity;
          return fits ? (link as LinkService) : undefined;
        },
        redirect: () => false,
        timeout: () => exhausted('EBUSY', 'timed out'),
        tick: () => undefined,
      },
    });
  }

  write(count: number): void {
    const rows = encodeRows(Array.from({ length: count }, () => ({ type: 'get', key: 0n })));
    const batch = { rows, writeId: { sessionId: 1, sequence: 1, lowestPending: 1 } };
    const ignore = (): void => undefined;
    this.sender.write({ batch, deadline: Infinity, succeeded: ignore, failed: ignore });
  }
}

it('does not try every held batch after each result', async () => {
  const rig = new Rig();
  for (let count = 0; count < 100; count++) rig.write(1);
  while (!rig.sender.isIdle) {
    rig.sent.shift()?.succeeded(RESULTS);
    await settled();
  }
  expect(rig.linkRequests).toBeLessThanOrEqual(200);
});

it('does not let a small write overtake an older one that waits for the link', async () => {
  const rig = new Rig();
  rig.capacity = 3;
  rig.write(3);
  rig.write(1);
  rig.capacity = 2;
  rig.sent.shift()?.failed(exhausted('EBUSY', 'busy'));
  await rig.clock.advance(200);
  expect(rig.sent).toEqual([]);
  rig.capacity = 4;
  await rig.clock.advance(200);
  expect(rig.sent.map(({ batch }) => batch.rows.count)).toEqual([3, 1]);
});
