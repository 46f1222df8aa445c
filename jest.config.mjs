// The Jest files are .mjs: Jest would load a .js file with require(), which fails on Node 22.19.
import { existsSync } from 'node:fs';
import { relative } from 'node:path';
import { argv, env } from 'node:process';

/** The test files of these suites share a cluster or a build folder. */
const ONE_AT_A_TIME = { maxWorkers: 1, testTimeout: 600_000 };

/** A new worker must load and optimize all modules again, so it is replaced only if it leaks. */
const SHARED_MODULES = {
  testRunner: '<rootDir>/scripts/jest-shared-modules.mjs',
  workerIdleMemoryLimit: '1500MB',
};

/** The folders of the suite `simulated`. Every other suite is one folder. */
const SIMULATED = ['fuzz', 'model', 'operator', 'simulation'];

/** The folders of test/ that `npm test` leaves out, with their settings. */
const OTHER_SUITES = {
  ...Object.fromEntries(SIMULATED.map((folder) => [folder, {}])),
  system: {},
  packages: ONE_AT_A_TIME,
  languages: ONE_AT_A_TIME,
  cluster: ONE_AT_A_TIME,
  local: ONE_AT_A_TIME,
  long: { testTimeout: 600_000 },
};

/**
 * Measures the branch coverage of the Raft core and storage. Tests with real servers are excluded,
 * because the branches that they reach depend on timing. Uses Istanbul's instrumentation, because
 * V8's coverage omits the branches of functions that are never called.
 */
const COVERAGE = {
  testMatch: [
    '<rootDir>/test/unit/raft/{core,node}/**/*.test.ts',
    '<rootDir>/test/{paper,interaction,storage,conformance}/*.test.ts',
  ],
  collectCoverage: true,
  coverageProvider: 'babel',
  collectCoverageFrom: ['server/raft/{core,storage}/**/*.ts'],
  coverageReporters: [['text', { skipFull: true }], 'html'],
  coverageThreshold: {
    './server/raft/core/': { branches: 95 },
    './server/raft/storage/': { branches: 95 },
  },
};

/**
 * Returns the settings of a suite. Without one, Jest runs the fast tests, and any other test whose
 * file or folder an argument names.
 */
function settingsOf(suite) {
  if (suite === 'coverage') return COVERAGE;
  const named = namedPaths().map((path) => path.split('/')[1]);
  if (suite === undefined) {
    const others = Object.keys(OTHER_SUITES);
    return Object.assign(
      {
        testMatch: ['<rootDir>/test/**/*.test.ts'],
        testPathIgnorePatterns: others
          .filter((other) => !named.includes(other))
          .map((other) => `<rootDir>/test/${other}/`),
      },
      runnerFor(named),
      ...named.map((folder) => OTHER_SUITES[folder]),
    );
  }
  const folders = suite === 'simulated' ? SIMULATED : [suite];
  const foreign = named.find((folder) => !folders.includes(folder));
  if (foreign !== undefined) {
    throw new Error(`test/${foreign} is not in the suite "${suite}"; run it with npm test -- PATH`);
  }
  const testMatch = folders.map((folder) => `<rootDir>/test/${folder}/**/*.test.ts`);
  return { testMatch, ...runnerFor(folders), ...OTHER_SUITES[suite] };
}

/** The suites without settings have many small files, which share their modules; see ADR 2. */
function runnerFor(folders) {
  const needsSandbox = folders.some((folder) => Object.keys(OTHER_SUITES[folder] ?? {}).length > 0);
  return needsSandbox ? {} : SHARED_MODULES;
}

/** Returns the arguments below test/. Jest itself ignores a missing file if another one matches. */
function namedPaths() {
  const paths = argv
    .slice(2)
    .map((argument) => relative(import.meta.dirname, argument))
    .filter((path) => path.startsWith('test/'));
  const missing = paths.find((path) => /^[\w/-]+\.test\.ts$/.test(path) && !existsSync(path));
  if (missing !== undefined) throw new Error(`${missing} does not exist; check its folder`);
  return paths;
}

const resultsFile = env['JEST_RESULTS_FILE'];

/** @type {import('jest').Config} */
export default {
  testEnvironment: '<rootDir>/scripts/jest-environment.mjs',
  extensionsToTreatAsEsm: ['.ts'],
  transform: {
    '\\.ts$': [
      '@swc/jest',
      {
        jsc: {
          parser: { syntax: 'typescript', explicitResourceManagement: true },
          target: 'es2022',
        },
        module: { type: 'es6' },
        sourceMaps: 'inline',
      },
    ],
  },
  modulePathIgnorePatterns: [
    '<rootDir>/dist/',
    '<rootDir>/client/dist/',
    '<rootDir>/server/library/dist/',
    '<rootDir>/runtime/',
    '<rootDir>/.cache/',
  ],
  globalSetup: '<rootDir>/scripts/jest-setup.mjs',
  testSequencer: '<rootDir>/scripts/jest-sequencer.mjs',
  // Sized for two cores: tests with real servers spend much of their time waiting.
  maxWorkers: 3,
  // The sandbox keeps every test file's ES modules in memory, and a large heap makes a worker slow.
  workerIdleMemoryLimit: '400MB',
  // Half a second, the default, is too short for a worker to exit on a busy machine.
  workerGracefulExitTimeout: 10_000,
  // Only a guard against hangs; it must hold on a busy machine.
  testTimeout: 300_000,
  reporters: [
    'default',
    ...(resultsFile === undefined
      ? []
      : [['<rootDir>/scripts/json-reporter.mjs', { file: resultsFile }]]),
  ],
  ...settingsOf(env['TEST_SUITE']),
};
