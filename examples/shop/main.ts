// The shop of docs/start/tutorial.md. Start reading at buy.ts.
import { once } from 'node:events';
import { connect } from 'atomicraft-client';
import express from 'express';
import { openDatabase } from './database.ts';
import { generateLoad } from './load.ts';
import { keepReporting } from './report.ts';
import { adminRoutes, customerRoutes } from './routes.ts';
import { readItems, recount } from './stock.ts';

const {
  ATOMIC_URL = 'atomicraft://127.0.0.1:8300,127.0.0.1:8301,127.0.0.1:8302',
  DATABASE = 'runtime/shop',
  HOST = '127.0.0.1',
  PORT = '3000',
  ADMIN_PORT = '3001',
  SHOP_URL = `http://127.0.0.1:${PORT}/`,
} = process.env;

async function serve(): Promise<void> {
  // Listen first, so that a second shop on this machine fails before it opens the embedded database.
  const [site, admin] = [express(), express()];
  const servers = [site.listen(Number(PORT), HOST), admin.listen(Number(ADMIN_PORT), '127.0.0.1')];
  await Promise.all(servers.map((server) => once(server, 'listening')));

  const shop = { db: await openDatabase(DATABASE), atomic: connect(ATOMIC_URL) };
  // The shop is new, or a recount has not finished.
  if ((await readItems(shop.db)).some(({ lineage }) => lineage === null)) await recount(shop);
  site.use(customerRoutes(shop));
  admin.use(adminRoutes(shop));

  const stop = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => stop.abort());
  console.log(`The shop is at ${SHOP_URL}`);
  await keepReporting(shop, stop.signal);

  // Let running purchases finish. A browser can keep an unused connection open for much longer.
  for (const server of servers) setTimeout(() => server.closeAllConnections(), 10_000).unref();
  await Promise.all(servers.map((server) => once(server.close(), 'close')));
  await shop.atomic.close();
  await shop.db.close();
}

/** The running shop does the work, because only one process can open the embedded database. */
async function administer(task: string): Promise<void> {
  const url = `http://127.0.0.1:${ADMIN_PORT}/${task}`;
  const response = await fetch(url, { method: 'POST' }).catch(() => undefined);
  console.log((await response?.text()) ?? `No shop answers at ${url}. Start the shop first.`);
  process.exitCode = response?.ok ? 0 : 1;
}

const [command = 'serve', seconds = '10'] = process.argv.slice(2);
if (command === 'serve') await serve();
else if (command === 'audit' || command === 'recount') await administer(command);
else if (command === 'load' && Number(seconds) > 0) await generateLoad(SHOP_URL, Number(seconds));
else {
  console.error('usage: shop [serve | audit | recount | load SECONDS]');
  process.exitCode = 64;
}
