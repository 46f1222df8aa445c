import { env } from 'node:process';

/**
 * Returns the size of a search or a repeated scenario: `long` if TEST_BUDGET=long, and otherwise
 * `short`. `npm run test:long` runs every test that imports this file, directly or indirectly.
 */
export function budget<T>(sizes: { readonly short: T; readonly long: T }): T {
  return env['TEST_BUDGET'] === 'long' ? sizes.long : sizes.short;
}
