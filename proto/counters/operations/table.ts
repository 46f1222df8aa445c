import { FIRST_FORMAT } from '../format.ts';

/** All operations, by their `type`. */
export const OPERATIONS = {
  get: { code: 1, since: FIRST_FORMAT },
  exchange: { code: 2, since: FIRST_FORMAT },
  compareExchange: { code: 3, since: FIRST_FORMAT },
  add: { code: 4, since: FIRST_FORMAT },
  delete: { code: 5, since: FIRST_FORMAT },
  expire: { code: 6, since: FIRST_FORMAT },
  count: { code: 7, since: FIRST_FORMAT },
};
