import { describe, expect, it } from '@jest/globals';
import { findNonstandardTerms } from '../../../scripts/vocabulary.ts';

describe('the vocabulary check', () => {
  it.each([
    ['// The leader refuses the write.', 'reject, rejection'],
    ['const conditionsAmiss = [];', 'unhealthy'],
    ['const PATIENCE_MS = 200;', 'timeout'],
    ['server/turn-away.ts', 'reject'],
  ])('names the replacement for %s', (line, replacement) => {
    expect(findNonstandardTerms(line)).toMatchObject([{ replacement }]);
  });

  it.each(['their embedded recommendation', 'ECONNREFUSED', 'connection refused', 'troubleshoot'])(
    'accepts "%s"',
    (line) => {
      expect(findNonstandardTerms(line)).toEqual([]);
    },
  );
});
