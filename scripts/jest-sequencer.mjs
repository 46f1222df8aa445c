import { sep } from 'node:path';
import Sequencer from '@jest/test-sequencer';

const isUnitTest = ({ path }) => path.includes(`${sep}test${sep}unit${sep}`);

/**
 * Runs the unit tests last. In a fresh clone Jest has no timings and starts with the largest files,
 * so a small file with a slow test would run alone at the end.
 */
export default class UnitTestsLast extends Sequencer {
  sort(tests) {
    return super.sort(tests).toSorted((a, b) => Number(isUnitTest(a)) - Number(isUnitTest(b)));
  }
}
