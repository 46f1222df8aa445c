import { expect, it } from '@jest/globals';
import { readFileSync } from 'node:fs';
import { NODE_VERSION_MIN, nodeVersionProblem } from '../../../../common/process/node-version.ts';
import { PAGES } from '../../../support/documents/readme-commands.ts';

const read = (file: string): string => readFileSync(file, 'utf8');

it.each(['24.20.0', '26.2.0', '26.13.9'])('rejects Node %s', (node) => {
  expect(nodeVersionProblem('atomic', node)).toBe(
    `atomic needs Node 26.14 or newer; this is Node ${node}`,
  );
});

it.each(['26.14.0', '26.100.0', '27.0.0-nightly', read('.nvmrc').trim()])(
  'accepts Node %s',
  (node) => {
    expect(nodeVersionProblem('atomic', node)).toBeUndefined();
  },
);

it.each(['package.json', 'server/library/package.json'])('has the minimum of %s', (file) => {
  expect(JSON.parse(read(file))).toHaveProperty('engines.node', `>=${NODE_VERSION_MIN}`);
});

it('has the minimum that the manual and the scripts name', () => {
  const others = ['deploy/Dockerfile', 'scripts/deploy/flags.ts', 'scripts/docs/published-text.ts'];
  const named = [...PAGES, ...others].flatMap((file) =>
    [...read(file).matchAll(/Node (\d+\.\d+) or newer/g)].map(([, version]) => version),
  );
  expect(new Set(named)).toEqual(new Set([NODE_VERSION_MIN]));
});
