// `npm run migrate`: copies the counters of version 0.1.0, whose data no server reads, into an empty group.
import { resolve } from 'node:path';
import { Command } from 'commander';
import { DEFAULT_GROUP } from '../client/api/connect-options.ts';
import { connect } from '../client/index.ts';
import { messageOf } from '../common/model/error.ts';
import { readSources } from './migrate/sources.ts';
import { checkEmpty, copyCounters } from './migrate/target.ts';

const EXIT_USAGE = 64;

const command = new Command('npm run migrate --')
  .usage('[--group NAME] SOURCE... URL')
  .description(
    'Copies the counters and TTLs of version 0.1.0 into the empty group at URL, and checks them. ' +
      'SOURCE is the folder of a backup, or the data directories of a majority of the stopped ' +
      'members. It is not changed. Sessions and request IDs are not copied.',
  )
  .argument('<SOURCE...>')
  .option('--group <NAME>', 'Name of the group at URL.', DEFAULT_GROUP)
  .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : EXIT_USAGE))
  .parse();
if (command.args.length < 2) command.error('error: give at least one SOURCE, and then the URL');

// npm runs a script in the package's folder.
const cwd = process.env['INIT_CWD'] ?? '.';
const sources = command.args.slice(0, -1).map((path) => resolve(cwd, path));
try {
  const { group } = command.opts<{ group: string }>();
  await using target = connect({ url: command.args.at(-1), group });
  await checkEmpty(target);
  const count = await copyCounters(await readSources(sources, console.log), target);
  console.log(`Copied and checked ${count} counters. Sessions and request IDs were not copied.`);
} catch (error) {
  console.error(`npm run migrate: ${messageOf(error)}`);
  process.exitCode = 1;
}
