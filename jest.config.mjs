// The Jest files are .mjs: Jest would load a .js file with require(), which fails on Node 22.19.
import { env } from 'node:process';

const resultsFile = env['JEST_RESULTS_FILE'];

/** @type {import('jest').Config} */
export default {
  testEnvironment: '<rootDir>/scripts/jest-environment.mjs',
  testMatch: ['<rootDir>/test/**/*.test.ts'],
  // These run in `npm run test:cluster`, `test:languages`, `test:long` and `test:packages`.
  testPathIgnorePatterns: [
    '/node_modules/',
    '<rootDir>/test/cluster/',
    '<rootDir>/test/languages/',
    '<rootDir>/test/local/',
    '<rootDir>/test/long/',
    '<rootDir>/test/packages/',
  ],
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
    '<rootDir>/runtime/',
    '<rootDir>/.cache/',
  ],
  globalSetup: '<rootDir>/scripts/jest-setup.mjs',
  testSequencer: '<rootDir>/scripts/jest-sequencer.mjs',
  // Sized for two cores: tests with real servers spend much of their time waiting.
  maxWorkers: 3,
  // Jest keeps every test file's ES modules in memory, and a large heap makes a worker slow.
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
};
