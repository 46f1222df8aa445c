import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { readItems, unitsLeft, type Item, type Shop } from './stock.ts';

/** The name becomes part of a key, so its length is limited. */
export const NAME_PATTERN = '[A-Za-z0-9]{1,32}';
const STYLE = readFileSync(new URL('style.css', import.meta.url), 'utf8');

const escape = (text: string): string =>
  text.replaceAll(/[&<>"']/g, (character) => `&#${character.charCodeAt(0)};`);

export function page(message: string, html = ''): string {
  return `<!doctype html>
    <html lang="en">
    <meta name="viewport" content="width=device-width, initial-scale=1">
    <title>The Tea Shop</title>
    <style>${STYLE}</style>
    <h1>The Tea Shop</h1>
    <p role="status">${escape(message)}</p>
    ${html}`;
}

/** Returns the order form, with a new ID by which the shop recognizes a repeated submit. */
export async function orderForm(shop: Shop, customer: string): Promise<string> {
  const cards = await Promise.all((await readItems(shop.db)).map((item) => card(shop, item)));
  const [report] = await shop.db.query<{ orders: number }>('SELECT orders FROM report');
  return `<form method="post">
      <input type="hidden" name="id" value="${randomUUID()}">
      <!-- Enter presses the first button, which must not buy anything. -->
      <button disabled hidden></button>
      <label>Your name <input name="customer" value="${escape(customer)}" required
        pattern="${NAME_PATTERN}" title="Up to 32 letters (A to Z) and digits"></label>
      <ul>${cards.join('')}</ul>
    </form>
    <footer>Orders in the last sales report: ${report?.orders ?? 0}.</footer>`;
}

async function card({ atomic }: Shop, item: Item): Promise<string> {
  const left = await unitsLeft(item, atomic);
  const isOpen = left !== undefined;
  const supply = isOpen && left > 0 ? `${left.toLocaleString('en')} left` : 'Sold out';
  const name = escape(item.name);
  return `<li>
    <h2>${name}</h2>
    <p>${isOpen ? supply : 'Closed for a recount'}</p>
    <button name="item" value="${name}" ${isOpen && left > 0 ? '' : 'disabled'}>Buy a ${name}</button>
  </li>`;
}
