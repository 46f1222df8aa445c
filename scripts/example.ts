// Runs examples/NAME/main.ts with the client of this clone, which need not be built.
import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync } from 'node:fs';
import { registerHooks } from 'node:module';

const CLIENT = new URL('../client/index.ts', import.meta.url).href;
const CLIENT_NAMES = ['atomicraft/client', 'atomicraft-client'];
const EXIT_USAGE = 64;

const examples = new URL('../examples/', import.meta.url);
const mainOf = (name: string): URL => new URL(`${name}/main.ts`, examples);
const names = readdirSync(examples).filter((name) => existsSync(mainOf(name)));

// The example sees only its own arguments.
const [chosen = ''] = process.argv.splice(2, 1);
if (!names.includes(chosen)) {
  console.error(`usage: npm run example -- NAME\nNAME is one of: ${names.join(', ')}`);
  process.exit(EXIT_USAGE);
}

// This example is an Express application, and Express is a development dependency.
if (chosen === 'rate-limit') {
  execFileSync(process.execPath, [`${import.meta.dirname}/install.mjs`], { stdio: 'inherit' });
}

registerHooks({
  resolve(specifier, context, nextResolve) {
    return nextResolve(CLIENT_NAMES.includes(specifier) ? CLIENT : specifier, context);
  },
});
await import(mainOf(chosen).href);
