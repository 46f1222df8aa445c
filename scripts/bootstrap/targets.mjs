import { join } from 'node:path';
import { modules, root } from './paths.mjs';

/** Jest's sandbox loads ES modules only with this flag. Its workers inherit the flags. */
const JEST = [
  '--experimental-vm-modules',
  '--disable-warning=ExperimentalWarning',
  join(modules, 'jest/bin/jest.js'),
];

/** npm runs scripts in the project's root, and puts the user's folder in INIT_CWD. */
const CALLER_FOLDER = process.env.npm_lifecycle_event === 'atomic' ? process.env.INIT_CWD : '.';

/** The program, the leading arguments and the folder (default: the root) of each npm script. */
const TARGETS = {
  start: { program: 'node', args: ['scripts/start.ts'] },
  stop: { program: 'node', args: ['scripts/stop.ts'] },
  deploy: { program: 'node', args: ['scripts/deploy.ts'] },
  example: { program: 'node', args: ['scripts/example.ts'] },
  // Writing the compile cache would delay the exit of Jest's workers. scripts/jest-environment.mjs enables
  // it for the programs that tests start, and scripts/jest-shared-modules.mjs writes it after each file.
  test: { program: 'node', args: JEST, cachesCode: false },
  verify: { program: 'node', args: ['scripts/verify.ts'] },
  fix: { program: 'node', args: ['scripts/fix.ts'] },
  generate: { program: 'node', args: ['scripts/generate.ts'] },
  docs: { program: 'node', args: ['scripts/docs.ts'] },
  build: { program: 'node', args: ['scripts/build.ts'] },
  'build:library': { program: 'node', args: ['scripts/build-library.ts'] },
  mutants: { program: 'node', args: ['test/simulation/mutants/main.ts'] },
  simulate: { program: 'node', args: ['test/simulation/main.ts'] },
  fuzz: { program: 'node', args: ['--expose-gc', 'test/fuzz/main.ts'] },
  bench: { program: 'node', args: ['test/bench/main.ts'] },
  'test:faults': { program: 'node', args: ['test/faults/main.ts'] },
  'test:soak': { program: 'node', args: ['test/soak/main.ts'] },
  'test:cluster': { program: 'node', args: ['test/cluster/run.ts'] },
  cluster: { program: 'node', args: ['scripts/cluster.ts'] },
  atomic: { program: 'node', args: [join(root, 'server/cli/main.ts')], cwd: CALLER_FOLDER },
  'atomic-operator': { program: 'node', args: ['operator/main.ts'] },
  'atomic-server': { program: 'node', args: ['server/main.ts'] },
};

const PRODUCT_TARGETS = [
  'start',
  'stop',
  'atomic',
  'atomic-server',
  'atomic-operator',
  'deploy',
  'cluster',
];

/** Returns whether a target needs the devDependencies. Those that only run the product do not. */
export function needsDevPackages(target, [first]) {
  if (target === 'build') return first !== 'image-files' && first !== 'plugin';
  // This example is an Express application.
  if (target === 'example') return first === 'rate-limit';
  return !PRODUCT_TARGETS.includes(target);
}

/**
 * Returns the command for a target. The target `x` runs `node` or any program in node_modules/.bin.
 */
export function commandFor(target, rest) {
  const [first, ...others] = rest;
  if (target === 'x' && first !== undefined) return command({ program: first, args: [] }, others);
  const known = Object.hasOwn(TARGETS, target ?? '') ? TARGETS[target] : undefined;
  if (known !== undefined) return command(known, rest);
  const names = Object.keys(TARGETS).join(', ');
  throw new Error(
    `unknown target "${target ?? ''}": use one of ${names}, or x followed by a program`,
  );
}

function command({ program, args, cwd = root, cachesCode = true }, rest) {
  return { program, args: [...args, ...rest], cwd, cachesCode };
}
