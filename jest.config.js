import { env } from 'node:process';

const resultsFile = env['JEST_RESULTS_FILE'];

/** @type {import('jest').Config} */
export default {
  testEnvironment: '<rootDir>/scripts/jest-environment.mjs',
  testMatch: ['<rootDir>/test/**/*.test.ts'],
  // These run in `npm run test:cluster`, `npm run test:long` and `npm run test:packages`.
  testPathIgnorePatterns: [
    '/node_modules/',
    '<rootDir>/test/cluster/',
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
  maxWorkers: 2,
  testTimeout: 60_000,
  reporters: [
    'default',
    ...(resultsFile === undefined
      ? []
      : [['<rootDir>/scripts/json-reporter.mjs', { file: resultsFile }]]),
  ],
};
