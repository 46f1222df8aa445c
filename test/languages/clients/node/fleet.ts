// Runs many JavaScript clients; ../fleet.ts describes the protocol.
import { setTimeout as pause } from 'node:timers/promises';
import { connect } from '../../../../client/index.ts';

async function keepAdding(number: number): Promise<never> {
  await pause(Math.random() * 5_000);
  const client = connect();
  for (;;) {
    try {
      await client.add('fleet', 1);
      console.log(`${number}`);
    } catch (error) {
      console.log(`${number} ${String(error)}`);
    }
    await pause(1_500 + Math.random() * 1_000);
  }
}

console.log('started');
await Promise.all(Array.from({ length: Number(process.argv[2]) }, (_, at) => keepAdding(at)));
