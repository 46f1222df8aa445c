// Replaces `@jest/globals` under jest-shared-modules.mjs. The bindings follow the current test file.
export let afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, jest, test;

/** Called before each test file. */
export function setGlobals(globals) {
  ({ afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, jest, test } = globals);
}
