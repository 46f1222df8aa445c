import base from './jest.config.js';

/**
 * How much of what must not be wrong the tests of its behaviour reach. Those of whole servers are
 * left out: what only they reach, they reach by chance.
 *
 * Istanbul's counters, since V8's leave out the branches of functions that were never called.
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
