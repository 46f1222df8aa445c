// A web server that allows each address five requests a minute, summed over all its instances.
// Start it with PORT=3000 and with PORT=3001, and send requests to both.
import type { AddressInfo } from 'node:net';
import { connect } from 'atomicraft/client';
import express from 'express';
import { rateLimit } from 'express-rate-limit';
import { AtomicraftStore } from './store.ts';

const client = connect({ servers: process.env['ATOMIC_CONF'] ?? '127.0.0.1:8300' });

const app = express();
app.use(rateLimit({ windowMs: 60_000, limit: 5, store: new AtomicraftStore(client, 'rate:web:') }));
app.get('/', (_request, response) => {
  response.send('Hello\n');
});

const server = app.listen(Number(process.env['PORT'] ?? 3000), '127.0.0.1', (error) => {
  if (error) throw error;
  console.log(`http://127.0.0.1:${(server.address() as AddressInfo).port}/`);
});

for (const signal of ['SIGINT', 'SIGTERM']) {
  process.once(signal, () => server.close(() => void client.close()));
}
