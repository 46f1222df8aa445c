// Tests with grpcurl, stock gRPC libraries and stock Redis clients. They download Go modules and
// Python packages. Run them with `npm run test:languages`.
import base from './jest.config.mjs';

/** @type {import('jest').Config} */
export default {
  ...base,
  testMatch: ['<rootDir>/test/languages/**/*.test.ts'],
  testPathIgnorePatterns: ['/node_modules/'],
  // The test files share one build folder.
  maxWorkers: 1,
  testTimeout: 600_000,
};
