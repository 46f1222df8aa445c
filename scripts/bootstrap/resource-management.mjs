// Lets Node 22 run the TypeScript sources. It strips types, but has neither `using` declarations nor
// `AsyncDisposableStack`. The bootstrap script preloads this file through NODE_OPTIONS, so child
// processes get it too. The published packages do not need it: the build compiles `using` away.
import { readFileSync } from 'node:fs';
import { createRequire, registerHooks } from 'node:module';
import { fileURLToPath } from 'node:url';

const require = createRequire(import.meta.url);
const USING_DECLARATION = /\busing \w+ (=|of )/;

function load(url, context, nextLoad) {
  if (!url.startsWith('file:') || !url.endsWith('.ts')) return nextLoad(url, context);
  const file = fileURLToPath(url);
  const source = readFileSync(file, 'utf8');
  if (!USING_DECLARATION.test(source)) return nextLoad(url, context);
  const { code } = require('esbuild').transformSync(source, {
    loader: 'ts',
    target: 'node22',
    sourcefile: file,
    sourcemap: 'inline',
  });
  return { format: 'module', source: code, shortCircuit: true };
}

if (globalThis.AsyncDisposableStack === undefined) {
  const { AsyncDisposableStack, DisposableStack } = require('@whatwg-node/disposablestack');
  Object.assign(globalThis, { AsyncDisposableStack, DisposableStack });
  registerHooks({ load });
}
