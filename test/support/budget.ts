let isLong = false;

/**
 * Returns the size of a search or a repeated scenario: `short` by default, and `long` when a
 * file in test/long runs the same test.
 */
export function budget<T>(sizes: { readonly short: T; readonly long: T }): T {
  return isLong ? sizes.long : sizes.short;
}

/**
 * Selects the long budgets for the current test file (the long suite reloads modules for each file).
 * Call it before importing the tests, since they read their budgets while they load.
 */
export function useLongBudget(): void {
  isLong = true;
}
