// Runs examples/NAME/main.ts with the client and library of this clone, which need not be built.
import { existsSync, readdirSync } from 'node:fs';
import { registerHooks } from 'node:module';

const SOURCES = new Map([
  ['atomicraft/client', '../client/index.ts'],
  ['atomicraft-raft', '../server/library/index.ts'],
]);
const EXIT_USAGE = 64;

const examples = new URL('../examples/', import.meta.url);
const mainOf = (name: string): URL => new URL(`${name}/main.ts`, examples);
const names = readdirSync(examples).filter((name) => existsSync(mainOf(name)));

const [, , chosen = ''] = process.argv;
if (!names.includes(chosen)) {
  console.error(`usage: npm run example -- NAME\nNAME is one of: ${names.join(', ')}`);
  process.exit(EXIT_USAGE);
}

registerHooks({
  resolve(specifier, context, nextResolve) {
    const source = SOURCES.get(specifier);
    const target = source === undefined ? specifier : new URL(source, import.meta.url).href;
    return nextResolve(target, context);
  },
});
await import(mainOf(chosen).href);
