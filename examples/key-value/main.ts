// A replicated key-value store: three Raft nodes in one process, with snapshots.
// Run it twice with `node main.ts` in a package of type `module`: the second run recovers
// the first run's data from ./data.
import { existsSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { startNode, type StateMachine } from 'atomicraft-raft';

type Entry = [key: string, value: string];
const voters = ['127.0.0.1:7101', '127.0.0.1:7102', '127.0.0.1:7103'];
const bootstrap = !existsSync('data'); // Only the first run may create the group.

async function startMember(peer: string, index: number) {
  const map = new Map<string, string>();
  const stateMachine: StateMachine = {
    onApply(entries) {
      while (entries.valid()) {
        map.set(...(JSON.parse(Buffer.from(entries.data()).toString()) as Entry));
        entries.next();
      }
    },
    async onSnapshotSave(writer) {
      // Serialize before the first await: onApply continues while the file is written.
      await writeFile(join(writer.path, 'map.json'), JSON.stringify([...map]));
      writer.addFile('map.json');
    },
    async onSnapshotLoad(reader) {
      const saved = JSON.parse(await readFile(join(reader.path, 'map.json'), 'utf8')) as Entry[];
      map.clear();
      for (const [key, value] of saved) map.set(key, value);
    },
  };
  const dataPath = `data/${index}`;
  return { map, node: await startNode({ dataPath, peer, voters, bootstrap, stateMachine }) };
}

const members = await Promise.all(voters.map(startMember));

// readIndex succeeds only on a leader that a majority has confirmed, so retry during elections.
// Afterwards its state includes every write that was acknowledged before the call.
let leader;
while (leader === undefined) {
  await setTimeout(50);
  const confirmed = members.map((member) => member.node.readIndex().then(() => member));
  leader = await Promise.any(confirmed).catch(() => undefined);
}
const runs = Number(leader.map.get('runs') ?? 0) + 1;
await leader.node.apply({ data: Buffer.from(JSON.stringify(['runs', String(runs)])) });

for (const { node, map } of members) {
  await node.readIndex({ consistency: 'member' });
  await node.snapshot();
  console.log(`${node.peer} runs=${map.get('runs') ?? ''}`);
}
await Promise.all(members.map(({ node }) => node.shutdown()));
