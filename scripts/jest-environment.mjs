import vm from 'node:vm';
import { TestEnvironment } from 'jest-environment-node';
import { compiledModules } from './bootstrap/paths.mjs';

// For the programs that tests start.
process.env.NODE_COMPILE_CACHE ??= compiledModules;

/**
 * Jest's environment for Node with plain globals. Its own are looked up through a proxy each time, `Math` and
 * `Map` too, which made simulations take twice as long.
 */
export default class PlainEnvironment extends TestEnvironment {
  constructor(config, context) {
    const { createContext } = vm;
    vm.createContext = () => createContext(vm.constants.DONT_CONTEXTIFY);
    try {
      super(config, context);
    } finally {
      vm.createContext = createContext;
    }
    // Node 22 lacks these; bootstrap/resource-management.mjs adds them to the main context only.
    this.global.AsyncDisposableStack ??= globalThis.AsyncDisposableStack;
    this.global.DisposableStack ??= globalThis.DisposableStack;
  }
}
