import { mkdirSync, readFileSync } from 'node:fs';
import { Pool } from 'pg';

export type Database = {
  /** Runs one statement in its own transaction, and returns its rows. */
  query<Row>(sql: string, ...values: unknown[]): Promise<Row[]>;
  close(): Promise<void>;
};

/** Opens a `postgres://` URL, or a folder with PGlite, which is PostgreSQL inside this process. */
export async function openDatabase(location: string): Promise<Database> {
  const driver = location.includes('://') ? openPool(location) : await openEmbedded(location);
  await driver.query(readFileSync(new URL('schema.sql', import.meta.url), 'utf8'), []);
  return {
    query: async <Row>(sql: string, ...values: unknown[]) =>
      (await driver.query(sql, values)).rows as Row[],
    close: () => (driver instanceof Pool ? driver.end() : driver.close()),
  };
}

function openPool(connectionString: string): Pool {
  const pool = new Pool({ connectionString, connectionTimeoutMillis: 5000, query_timeout: 10_000 });
  // Without a listener, a broken idle connection would end the process.
  return pool.on('error', (error) => console.error(`database: ${error.message}`));
}

async function openEmbedded(folder: string) {
  const { PGlite } = await import('@electric-sql/pglite');
  mkdirSync(folder, { recursive: true });
  return new PGlite(folder);
}
