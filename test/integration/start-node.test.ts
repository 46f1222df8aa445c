import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import {
  startNode,
  type Node,
  type StartNodeOptions,
  type StateMachine,
} from '../../server/library/index.ts';
import { until } from '../../scripts/until.ts';
import { leasePort } from '../support/network/port-lease.ts';

const newAddress = (): string => `127.0.0.1:${leasePort()}`;
const [A, B, C] = [newAddress(), newAddress(), newAddress()];

let folder = '';
const running: Node[] = [];

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'atomicraft-start-node-'));
});

afterEach(async () => {
  await Promise.all(running.splice(0).map((node) => node.shutdown()));
  await rm(folder, { recursive: true });
});

/** Starts a member whose state is the list of applied bytes. It stores each one asynchronously. */
async function start(peer: string, options: Partial<StartNodeOptions> = {}) {
  const stored: number[] = [];
  const stateMachine: StateMachine = {
    async onApply(entries) {
      while (entries.valid()) {
        await setTimeout(entries.index() % 3);
        stored.push(...entries.data());
        entries.next();
      }
    },
    async onSnapshotSave(writer) {
      await writeFile(join(writer.path, 'list'), Uint8Array.from(stored));
      writer.addFile('list');
    },
    async onSnapshotLoad(reader) {
      stored.splice(0, Infinity, ...(await readFile(join(reader.path, 'list'))));
    },
  };
  const dataPath = join(folder, peer.replace(':', '-'));
  const node = await startNode({ dataPath, peer, stateMachine, ...options });
  running.push(node);
  return { node, stored };
}

async function startLeader(options: Partial<StartNodeOptions> = {}) {
  const member = await start(A, { voters: [A], bootstrap: true, ...options });
  await until(() => member.node.isLeader());
  // A new leader rejects membership changes until its first entry is committed.
  await member.node.readIndex();
  return member;
}

describe('startNode', () => {
  it('acknowledges a write only after an asynchronous onApply has stored it, in order', async () => {
    const { node, stored } = await startLeader();
    const values = Array.from({ length: 20 }, (_, index) => index);
    const writes = values.map(async (value) => {
      await setTimeout(0);
      await node.apply({ data: Uint8Array.of(value) });
      expect(stored).toContain(value);
    });
    await Promise.all(writes);
    expect(stored).toEqual(values);
  });

  it('sends a snapshot to a member that joins, and recovers after a restart', async () => {
    const first = await startLeader();
    for (const value of [1, 2, 3]) {
      await first.node.apply({ data: Uint8Array.of(value) });
      await first.node.snapshot();
    }
    const second = await start(B);
    await first.node.addPeer(second.node.peer);
    await second.node.readIndex({ consistency: 'member' });
    expect(second.stored).toEqual([1, 2, 3]);

    await second.node.shutdown();
    expect((await start(B)).stored).toEqual([1, 2, 3]);
  });

  it('rejects a leader that lacks the secret', async () => {
    const secretFile = join(folder, 'secret');
    await writeFile(secretFile, 'a-secret-that-is-long-enough-for-a-test');
    const { node } = await startLeader();
    const member = await start(B, { secretFile });
    await expect(node.addPeer(member.node.peer)).rejects.toThrow();
    await node.shutdown();
    await (await startLeader({ secretFile })).node.addPeer(member.node.peer);
  });

  it('accepts plain addresses in membership changes', async () => {
    const { node } = await startLeader();
    const member = await start(B);
    expect((await node.addPeer(B)).newVoters).toContain(member.node.peer);
    expect((await node.removePeer(B)).newVoters).toEqual([node.peer]);
    await expect(node.changePeers([A, 'no-port'])).rejects.toMatchObject({ code: 'EINVAL' });
  });

  it.each([['text'], [{ a: 1 }], [new Uint16Array(2)], [undefined]])(
    'rejects the task data %p, which is not bytes',
    async (data: unknown) => {
      const { node } = await startLeader();
      const task = { data: data as Uint8Array };
      await expect(node.apply(task)).rejects.toMatchObject({ code: 'EINVAL' });
      await node.apply({ data: Uint8Array.of(1) });
    },
  );

  it('replicates a task of 15 MiB, and rejects one that fits in no message', async () => {
    const stateMachine: StateMachine = {
      onApply(entries) {
        while (entries.valid()) entries.next();
      },
    };
    const options = { stateMachine, electionTimeoutMs: 5_000 };
    const { node } = await startLeader(options);
    await start(B, options);
    await node.addPeer(B);
    await expect(node.apply({ data: new Uint8Array(16 << 20) })).rejects.toMatchObject({
      code: 'EINVAL',
      outcome: 'notProposed',
    });
    await node.apply({ data: new Uint8Array(15 << 20) });
  });

  it('releases the data directory when the port is in use', async () => {
    await start(A);
    const dataPath = join(folder, 'other');
    await expect(start(A, { dataPath })).rejects.toThrow(A);
    await running[0]?.shutdown();
    await start(A, { dataPath });
  });

  it('rejects a data directory that another node uses', async () => {
    const dataPath = join(folder, 'shared');
    await start(A, { dataPath });
    await expect(start(B, { dataPath })).rejects.toMatchObject({ code: 'EBUSY' });
  });

  it.each<[string, Partial<StartNodeOptions>, RegExp]>([
    ['a peer without a port', { peer: 'localhost' }, /^peer: .*expected host:port/],
    ['an empty directory without bootstrap', { voters: [A, B, C] }, /bootstrap: true/],
    ['bootstrap without voters', { bootstrap: true }, /needs voters/],
    ['port 0', { peer: '127.0.0.1:0' }, /choose a fixed port/],
    ['voters that omit the peer', { voters: [B, C] }, /omit voters to join/],
    ['plaintext on an open address', { listenAddress: '0.0.0.0' }, /tls: 'off'/],
    [
      'snapshots that cannot be loaded',
      { stateMachine: { onApply: () => undefined, onSnapshotSave: () => Promise.resolve() } },
      /both onSnapshotSave and onSnapshotLoad/,
    ],
  ])('rejects %s with the remedy', async (_case, options, message) => {
    await expect(start(A, options)).rejects.toThrow(message);
  });
});
