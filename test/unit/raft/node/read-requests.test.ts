import { describe, expect, it } from '@jest/globals';
import type { Event } from '../../../../server/raft/core/event.ts';
import { LogIndex, MonotonicMs } from '../../../../proto/model/ids.ts';
import { RaftError } from '../../../../proto/model/error.ts';
import { ReadRequests } from '../../../../server/raft/node/read-requests.ts';
import { settled } from '../../../support/manual-clock.ts';

class Bench {
  readonly asked: Extract<Event, { type: 'read' }>[] = [];
  applied = 0;
  leaseIsValid = true;
  #tickets = 0;
  readonly reads = new ReadRequests({
    now: () => MonotonicMs(0),
    newRequestId: () => ++this.#tickets,
    submit: (event) => {
      if (event.type === 'read') this.asked.push(event);
    },
    appliedIndex: () => LogIndex(this.applied),
    isLeaseValid: () => this.leaseIsValid,
  });

  ready(index: number, byLease = false): void {
    const requestId = this.asked.at(-1)?.requestId ?? 0;
    this.reads.ready(requestId, { index: LogIndex(index), byLease });
  }
}

describe('ReadRequests', () => {
  it('batches the reads of one turn and consistency level into one request', async () => {
    const bench = new Bench();
    const reads = [bench.reads.read('linearizable'), bench.reads.read('linearizable')];
    await settled();
    expect(bench.asked).toHaveLength(1);
    bench.ready(0);
    await expect(Promise.all(reads)).resolves.toEqual([0, 0]);
    const kinds = [bench.reads.read('linearizable'), bench.reads.read('lease')];
    await settled();
    expect(bench.asked.map(({ consistency }) => consistency).slice(1)).toEqual([
      'linearizable',
      'lease',
    ]);
    const ended = Promise.allSettled(kinds);
    bench.reads.failAll(new RaftError('EPERM', 'down'));
    expect((await ended).map(({ status }) => status)).toEqual(['rejected', 'rejected']);
  });

  it('resolves a read only when its read index is applied', async () => {
    const bench = new Bench();
    let answer: number | undefined;
    const read = bench.reads.read('linearizable').then((index) => {
      answer = index;
    });
    await settled();
    bench.ready(5);
    bench.applied = 4;
    bench.reads.applied();
    await settled();
    expect(answer).toBeUndefined();
    bench.applied = 6;
    bench.reads.applied();
    await read;
    expect(answer).toBe(5);
  });

  it('falls back to a quorum read if the lease expires while entries are applied', async () => {
    const bench = new Bench();
    const read = bench.reads.read('lease');
    await settled();
    bench.ready(5, true);
    bench.leaseIsValid = false;
    bench.applied = 5;
    bench.reads.applied();
    expect(bench.asked.at(-1)?.consistency).toBe('linearizable');
    bench.ready(5);
    await expect(read).resolves.toBe(5);
  });

  it('rejects all reads of a rejected request', async () => {
    const bench = new Bench();
    const reads = Promise.allSettled([bench.reads.read('lease'), bench.reads.read('lease')]);
    await settled();
    const error = new RaftError('EPERM', 'is not leader');
    expect(bench.reads.reject(1, error)).toBe(true);
    expect(bench.reads.reject(1, error)).toBe(false);
    for (const outcome of await reads) expect(outcome).toMatchObject({ reason: error });
  });

  it('rejects reads that wait for an uncommitted entry when leadership is lost', async () => {
    const bench = new Bench();
    const covered = bench.reads.read('linearizable');
    await settled();
    bench.ready(5);
    const lost = bench.reads.read('linearizable');
    await settled();
    bench.ready(6);
    bench.reads.failAbove(LogIndex(5), new RaftError('EPERM', 'leader stepped down'));
    await expect(lost).rejects.toMatchObject({ code: 'EPERM', outcome: 'notProposed' });
    bench.applied = 5;
    bench.reads.applied();
    await expect(covered).resolves.toBe(5);
  });

  it('rejects unsubmitted reads when the node stops, and does not submit them', async () => {
    const bench = new Bench();
    const read = bench.reads.read('linearizable');
    bench.reads.failAll(new RaftError('EPERM', 'down'));
    await expect(read).rejects.toMatchObject({ code: 'EPERM' });
    await settled();
    expect(bench.asked).toEqual([]);
  });
});
