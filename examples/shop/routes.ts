import express, { Router } from 'express';
import { audit } from './audit.ts';
import { buy, type Purchase, type Refusal } from './buy.ts';
import { NAME_PATTERN, orderForm, page } from './page.ts';
import { recount, type Shop } from './stock.ts';

const REFUSALS: Record<Refusal, [status: number, message: string]> = {
  'unknown item': [404, 'We do not sell that item.'],
  'sold out': [409, 'Sorry, that item is sold out.'],
  limited: [429, 'You have reached your limit. Please come back later.'],
  closed: [423, 'The shop is closed until the stock has been recounted.'],
};
const UNAVAILABLE = 'The shop is not responding. Reload this page: you will not order twice.';

export function customerRoutes(shop: Shop): Router {
  const routes = Router();
  routes.get('/ready', (_request, response) => response.end());
  routes.get('/', async (_request, response) => {
    response.send(page('Welcome! What would you like?', await orderForm(shop, '')));
  });
  routes.post('/', express.urlencoded({ limit: '1kb' }), async (request, response) => {
    const purchase = parsePurchase(request.body as Record<string, unknown> | undefined);
    if (purchase === undefined) {
      response.status(400).send(page('The form is invalid. Use only letters and digits.'));
      return;
    }
    const result = await buy(shop, purchase);
    const [status, message] =
      typeof result === 'string'
        ? REFUSALS[result]
        : [
            200,
            `Thank you, ${purchase.customer}. Your ${purchase.item} is order ${result.number}.`,
          ];
    response.status(status).send(page(message, await orderForm(shop, purchase.customer)));
  });
  return routes.use(showError);
}

const showError: express.ErrorRequestHandler = (error: Error, _request, response, _next) => {
  console.error(error.message);
  // Only the form parser's errors have a status.
  if ('status' in error) response.status(400).send(page('The form is invalid.'));
  else response.status(503).send(page(UNAVAILABLE));
};

function parsePurchase({ id, customer, item }: Record<string, unknown> = {}): Purchase | undefined {
  const matches = (value: unknown, pattern: string): value is string =>
    typeof value === 'string' && new RegExp(`^${pattern}$`).test(value);
  if (!matches(id, '[0-9a-f-]{36}')) return undefined;
  if (!matches(customer, NAME_PATTERN) || !matches(item, NAME_PATTERN)) return undefined;
  return { request: `${id}:${customer}:${item}`, customer, item };
}

export function adminRoutes(shop: Shop): Router {
  const routes = Router();
  routes.post('/audit', async (_request, response) => {
    const { passed, text } = await audit(shop.db);
    response.status(passed ? 200 : 409).end(text);
  });
  routes.post('/recount', async (_request, response) => {
    if (await recount(shop)) response.end('The stock is recounted, and the shop is open.');
    else response.status(409).end('Another recount has taken over.');
  });
  return routes.use(printError);
}

const printError: express.ErrorRequestHandler = (error: Error, _request, response, _next) => {
  response.status(503).end(`The command failed, and is safe to repeat: ${error.message}`);
};
