import { SPENDS } from './arguments.ts';

/** The names that `--features` takes, in the order of the tables. */
export const FEATURES = [
  'add',
  'request-id',
  'once',
  'transaction',
  'draw',
  'reserve',
  'spend',
  'lock',
  'get',
  'throttle',
  'large-transaction',
  'list',
  'contended-lock',
  'start',
] as const;
export type Feature = (typeof FEATURES)[number];

/** `amount` is what one call adds to the sum of the counters. */
export const FEATURE_TERMS: Readonly<Record<Feature, { title: string; amount: number }>> = {
  add: { title: 'Add', amount: 1 },
  'request-id': { title: 'Add with a request ID', amount: 1 },
  once: { title: 'Add with `once`', amount: 1 },
  transaction: { title: 'Transaction of 3', amount: 3 },
  draw: { title: 'Draw from 2 sources', amount: 1 },
  reserve: { title: 'Reserve and settle', amount: 1 },
  spend: { title: `Reserve, ${SPENDS} × \`spend\`, release`, amount: SPENDS },
  lock: { title: 'Lock and unlock', amount: 0 },
  get: { title: 'Get', amount: 0 },
  throttle: { title: 'Throttle', amount: 0 },
  'large-transaction': { title: 'Transaction of 128', amount: 128 },
  list: { title: 'List', amount: 0 },
  'contended-lock': { title: 'Contended lock', amount: 0 },
  start: { title: 'Start and exit', amount: 0 },
};
