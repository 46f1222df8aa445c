// A `testRunner` that runs Jest's usual test framework outside its sandbox. Node loads the modules, so
// the test files of a worker share them and their optimized code. See docs/adr/0002.
import runWithCircus from 'jest-circus/runner';
import { ModuleMocker } from 'jest-mock';
import { readFile } from 'node:fs/promises';
import { createRequire, enableCompileCache, flushCompileCache, registerHooks } from 'node:module';
import { pathToFileURL } from 'node:url';
import { compiledModules } from './bootstrap/paths.mjs';
import { setGlobals } from './jest-globals.mjs';

const GLOBALS = import.meta.resolve('./jest-globals.mjs');
/** The symbols under which jest-circus keeps what belongs to one test file in `globalThis`. */
const TIMEOUT = 'TEST_TIMEOUT_SYMBOL';
const OF_ONE_FILE = [TIMEOUT, 'EVENT_HANDLERS', 'JEST_STATE_SYMBOL'];

// With the cache, only the first worker or suite that loads a module removes its types.
enableCompileCache(compiledModules);

registerHooks({
  resolve: (specifier, context, next) =>
    next(specifier === '@jest/globals' ? GLOBALS : specifier, context),
});

/** Runs one test file. Afterwards it restores the mocks and the environment variables. */
export default async function runFile(...parameters) {
  const [globalConfig, config, , , path, send] = parameters;
  // Fake timers need their own globals, or they capture the timers of earlier files' closing connections.
  if ((await readFile(path, 'utf8')).includes('useFakeTimers')) {
    return runWithCircus.default(...parameters);
  }
  const mocker = new ModuleMocker(globalThis);
  const variables = { ...process.env };
  const loader = nativeLoader(jestObject(mocker));
  try {
    return await runWithCircus.default(globalConfig, config, { global: {} }, loader, path, send);
  } finally {
    flushCompileCache();
    mocker.restoreAllMocks();
    for (const name of Object.keys(process.env)) delete process.env[name];
    Object.assign(process.env, variables);
    for (const symbol of Object.getOwnPropertySymbols(globalThis)) {
      if (OF_ONE_FILE.includes(symbol.description)) delete globalThis[symbol];
    }
  }
}

/** The part of jest-runtime's `Runtime` that jest-circus calls. */
function nativeLoader(jest) {
  const require = createRequire(import.meta.url);
  return {
    // A new instance of the framework has no tests of the previous file.
    requireInternalModule: (path) => {
      delete require.cache[path];
      return require(path);
    },
    requireModule: require,
    setGlobalsForRuntime: (globals) => setGlobals({ ...globals, jest }),
    unstable_shouldLoadAsEsm: () => true,
    unstable_importModule: (path) => import(pathToFileURL(path).href),
    enterTestCode: () => {},
    leaveTestCode: () => {},
  };
}

/** The methods of `jest` that our tests use. */
function jestObject(mocker) {
  const names = ['fn', 'spyOn', 'replaceProperty', 'restoreAllMocks'];
  return {
    ...Object.fromEntries(names.map((name) => [name, mocker[name].bind(mocker)])),
    setTimeout: (ms) => (globalThis[Symbol.for(TIMEOUT)] = ms),
  };
}
