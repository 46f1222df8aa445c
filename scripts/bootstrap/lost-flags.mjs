// Without `--`, npm takes a script's flags as its own settings and passes them only as variables.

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

/** Throws if npm has kept a flag that was meant for the `atomic` command. */
export function rejectLostFlags(environment) {
  for (const [variable, flag] of Object.entries(FLAGS)) {
    if (environment[variable] === undefined) continue;
    throw new Error(
      `npm took ${flag} as its own option, so nothing was run. Put -- before the arguments, as in ` +
        `"npm run atomic -- add seats --max 10", or unset ${variable}.`,
    );
  }
}
