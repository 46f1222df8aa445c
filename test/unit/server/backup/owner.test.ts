import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { messageOf } from '../../../../common/model/error.ts';
import { directoryFolder } from '../../../../server/backup/directory-store.ts';
import {
  checkOwner,
  claimDestination,
  readOwner,
  retireDestination,
  type Writer,
} from '../../../../server/backup/owner.ts';
import { RangeRecords } from '../../../../server/backup/ranges/range-records.ts';
import { describeContent } from '../../../../server/backup/selection.ts';
import type { BackupFolder } from '../../../../server/backup/store.ts';

const OWNED = { reason: 'DestinationOwned' };

let destination: BackupFolder;

beforeEach(async () => {
  destination = directoryFolder(await mkdtemp(join(tmpdir(), 'atomicraft-owner-')));
});

afterEach(() => rm(destination.location, { recursive: true }));

const claim = (writer: Writer) => claimDestination(destination, writer);

/** Returns the claim that the message for another cluster names. */
async function currentClaim(): Promise<string | undefined> {
  const message = await checkOwner(destination, { owner: 'other' }).then(() => '', messageOf);
  return /\S+@[0-9a-f]{8}$/.exec(message)?.[0];
}

describe('a destination', () => {
  it('belongs to its first named writer, and still counts as empty', async () => {
    await claim({});
    await checkOwner(destination, { owner: 'b' });
    await claim({ owner: 'a' });
    await claim({ owner: 'a' });
    await expect(claim({ owner: 'b' })).rejects.toMatchObject(OWNED);
    await expect(claim({})).rejects.toThrow('--owner=a');
    expect(await describeContent(destination)).toBeUndefined();
  });

  it('gets one owner in a race for it or for a takeover', async () => {
    for (const owners of ['abcd', 'efgh']) {
      const takeOverFrom = await currentClaim();
      const claims = Array.from(owners, (owner) => claim({ owner, writerId: owner, takeOverFrom }));
      const results = await Promise.allSettled(claims);
      expect(results.filter(({ status }) => status === 'fulfilled')).toHaveLength(1);
    }
  });

  it('is taken over once for each request', async () => {
    await claim({ owner: 'a' });
    const request = { owner: 'b', takeOverFrom: await currentClaim() };
    await claim(request);
    await expect(claim({ owner: 'a' })).rejects.toMatchObject(OWNED);
    await claim({ owner: 'a', takeOverFrom: await currentClaim() });
    await expect(claim(request)).rejects.toMatchObject(OWNED);
  });

  it('is not given to a slow writer that recreates a deleted record', async () => {
    const records = destination.child('owner');
    const createFile: BackupFolder['createFile'] = async (name, bytes) => {
      if (name.endsWith('.intent')) return records.createFile(name, bytes);
      for (let count = 0; count < 9; count++) await claim({ owner: 'a', writerId: '1' });
      expect((await records.list()).files).not.toContain(name);
      return records.createFile(name, bytes);
    };
    const slow = { ...destination, child: () => ({ ...records, createFile }) };
    await expect(claimDestination(slow, { owner: 'b' })).rejects.toMatchObject(OWNED);
  });

  it('is not free if its record is corrupt', async () => {
    await destination.child('owner').createFile('1.json', Buffer.from('{}'));
    await expect(claim({ owner: 'a' })).rejects.toMatchObject({ reason: 'Corrupt' });
  });

  it('is not free if an intent shows that many records are missing', async () => {
    await destination.child('owner').createFile('000000000005000-ab.intent', Buffer.from('{}'));
    await expect(claim({ owner: 'a' })).rejects.toThrow('lacks the records 1 to 5000');
  });

  // Each letter is a write of one cluster, in upper case if that reports the other.
  it.each([
    ['rebuilds', 'aabbcc'],
    ['two clusters that write in any order', 'abABBAAB'],
    ['a copy that stops', 'abABAAaa'],
  ])('is reported as shared only as expected with %s', async (_, writes) => {
    let reports = '';
    for (const writerId of writes.toLowerCase()) {
      const { isShared } = await claim({ owner: 'same', writerId });
      reports += isShared ? writerId.toUpperCase() : writerId;
    }
    expect(reports).toBe(writes);
  });
});

describe('retiring a destination', () => {
  it('keeps out every writer, also with an earlier claim, until a new takeover', async () => {
    await claim({ owner: 'a' });
    const takeOverFrom = await currentClaim();
    await retireDestination(destination, 'a');
    const retired = await readOwner(destination);
    await retireDestination(destination, 'a');
    for (const writer of [{}, { owner: 'a' }, { owner: 'b', takeOverFrom }]) {
      const message = expect.stringContaining('is retired');
      await expect(claim(writer)).rejects.toMatchObject({ ...OWNED, message });
    }
    await claim({ owner: 'a', takeOverFrom: retired?.claim });
  });

  it.each(['b', undefined])('changes nothing if the owner is not %s', async (expected) => {
    await claim({ owner: 'a' });
    await expect(retireDestination(destination, expected)).rejects.toThrow('the cluster a,');
    expect(await readOwner(destination)).toMatchObject({ owner: 'a' });
  });

  it('needs ranges if there is no owner, so that a mistyped location fails', async () => {
    await expect(retireDestination(destination, undefined)).rejects.toThrow('check --from');
    expect(await destination.list()).toEqual({ files: [], folders: [] });
    const rule = { keyspace: 'shop', prefix: 'orders', step: 10, token: 't', isRecorded: false };
    const numbers = { floor: 0n, ceiling: 0n, highest: 0n };
    await new RangeRecords(destination, 'shop').take({ ...rule, ...numbers, state: 'closed' });
    await expect(retireDestination(destination, 'a')).rejects.toThrow('has no owner');
    await retireDestination(destination, undefined);
    await expect(claim({})).rejects.toMatchObject(OWNED);
  });
});
