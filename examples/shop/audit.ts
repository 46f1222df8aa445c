import type { Database } from './database.ts';
import { readSales } from './stock.ts';

/** Checks the stored orders, without asking Atomicraft. */
export async function audit(db: Database): Promise<{ passed: boolean; text: string }> {
  const sales = await readSales(db);
  const oversold = sales.filter(({ sold, stock }) => sold > stock);
  const repeated = await db.query('SELECT number FROM orders GROUP BY number HAVING count(*) > 1');
  const passed = oversold.length === 0 && repeated.length === 0;
  const lines = [
    ...sales.map(({ name, sold, stock }) => `${name}: sold ${sold} of ${stock}`),
    `oversold items: ${oversold.length}`,
    `repeated order numbers: ${repeated.length}`,
    passed ? 'PASSED' : 'FAILED',
  ];
  return { passed, text: lines.join('\n') };
}
