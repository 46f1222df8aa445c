import base from './jest.config.mjs';

/**
 * Measures the branch coverage of the Raft core and storage. Integration tests are excluded,
 * because the branches that they reach depend on timing.
 *
 * Uses Istanbul's instrumentation, because V8's coverage omits the branches of functions that are
 * never called.
 *
 * @type {import('jest').Config}
 */
export default {
  ...base,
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
