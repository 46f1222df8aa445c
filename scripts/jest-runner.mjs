import Runner from 'jest-runner';

/**
 * These files cannot retry a command that has timed out, because they check exact replies under load,
 * or the order of waiters. The servers of other files would cause such timeouts on a small machine.
 */
const ALONE = /[/\\](?:mixed-versions|lock-ports|lock-shared-connection)\.test\.ts$/;

/** Runs each of those files alone, and then the others in parallel. */
export default class AloneFirst extends Runner {
  async runTests(tests, watcher, options) {
    const alone = tests.filter(({ path }) => ALONE.test(path));
    const others = tests.filter((test) => !alone.includes(test));
    for (const test of alone) await super.runTests([test], watcher, options);
    if (others.length > 0) await super.runTests(others, watcher, options);
  }
}
