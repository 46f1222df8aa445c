// Order numbers that no other process receives. Run it twice: the second run starts a new block.
import { connect } from 'atomicraft/client';

const client = connect(process.env['ATOMIC_URL'] ?? 'atomicraft://127.0.0.1:8300');

// Create the sequence once per process. One write reserves 100 numbers.
const orderNumbers = client.sequence('order-numbers', { blockSize: 100 });

for (const item of ['book', 'lamp', 'chair']) {
  console.log(`order ${await orderNumbers.next()}: ${item}`);
}
await client.close();
