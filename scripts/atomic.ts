// `npm run atomic`: runs the command line in the caller's folder, unless npm has kept one of its flags.
// Without `--`, npm takes a script's flags as its own settings and passes them only as variables.
import { enableCompileCache } from 'node:module';
import { resolve } from 'node:path';

/** The flags whose loss would change what a write does. npm reads --max as --maxsockets. */
const FLAGS = {
  npm_config_conf: '--conf',
  npm_config_dry_run: '--dry-run',
  npm_config_expected: '--expected',
  npm_config_if_absent: '--if-absent',
  npm_config_keyspace: '--keyspace',
  npm_config_match: '--match',
  npm_config_maxsockets: '--max',
  npm_config_min: '--min',
  npm_config_request_id: '--request-id',
  npm_config_ttl: '--ttl',
  npm_config_url: '--url',
};

for (const [variable, flag] of Object.entries(FLAGS)) {
  if (process.env[variable] === undefined) continue;
  console.error(
    `atomicraft: npm took ${flag} as its own option, so nothing was run. Put -- before the ` +
      `arguments, as in "npm run atomic -- add seats --max 10", or unset ${variable}.`,
  );
  process.exit(1);
}

// Without the cache, a command spends most of its time removing the types from its modules.
enableCompileCache(resolve(import.meta.dirname, '../.cache/compiled'));
process.chdir(process.env['INIT_CWD'] ?? '.');
await import('../server/cli/main.ts');
