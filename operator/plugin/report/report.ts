import { Option, type Command } from 'commander';
import { z } from 'zod';
import { ATOMIC_CLUSTER } from '../../api/atomic-cluster.ts';
import { CONTAINERS } from '../../api/names.ts';
import { parseMessage } from '../../observation/jobs/job-state.ts';
import type { CommandContext, OpenContext } from '../io/dependencies.ts';
import { outputOption } from '../io/options.ts';
import { findCluster } from '../kube/clusters.ts';
import { Archive } from './archive.ts';
import { Collector } from './collector.ts';
import { redactObject } from './redact-object.ts';
import { REPORT_HELP } from '../help.ts';

type ReportFlags = {
  readonly file?: string;
  readonly operatorNamespace?: string;
  readonly output: 'text' | 'json';
};

const NOTICE =
  "The report omits Secrets, environment values, logged operations, and sidecars' logs and arguments.\n" +
  'It has addresses, error messages and the names of users, so read it before you share it.';

/** Adds `kubectl atomic report`. `version` is that of the plugin. */
export function addReportCommand(program: Command, context: OpenContext, version: string): void {
  program
    .command('report <NAME>')
    .option('--file <path>', 'archive to create (default: atomic-report-NAME-TIME.tar.gz)')
    .option(
      '--operator-namespace <name>',
      'where the operator runs (default: search all namespaces)',
    )
    .addOption(outputOption())
    .addOption(new Option('--json', 'same as -o json').implies({ output: 'json' }))
    .description('Save resources, events, logs, metrics and versions for a bug report.')
    .addHelpText('after', REPORT_HELP)
    .action((name: string, flags: ReportFlags) => report(name, flags, context('read'), version));
}

async function report(
  name: string,
  flags: ReportFlags,
  { deps, terminal }: CommandContext,
  plugin: string,
): Promise<void> {
  const createdAt = new Date(deps.clock.wallTime()).toISOString();
  const archive = new Archive();
  const cluster = await findCluster(name, deps);
  archive.addJson(`resources/${ATOMIC_CLUSTER.plural}.json`, [
    redactObject(cluster, CONTAINERS.server),
  ]);
  const collector = new Collector(name, deps, archive);
  const [apiServer] = await Promise.all([
    archive.attempt('Kubernetes version', { verb: 'get', resource: '/version' }, () =>
      deps.readText('/version'),
    ),
    collector.collect(flags.operatorNamespace),
  ]);
  const kubernetes = parseMessage(z.object({ gitVersion: z.string() }), apiServer)?.gitVersion;
  const summary = {
    namespace: deps.namespace,
    name,
    createdAt,
    versions: redactObject({ plugin, kubernetes, images: collector.images }),
    files: ['report.json', ...[...archive.files.keys()].sort()],
    missing: archive.missing.toSorted((a, b) => a.item.localeCompare(b.item)),
  };
  archive.addJson('report.json', summary);
  const folder = `atomic-report-${name}-${createdAt.replaceAll(/[-:]|\.\d+/g, '')}`;
  const { file = `${folder}.tar.gz` } = flags;
  const sizeBytes = await archive.write(file, folder);
  if (flags.output === 'json') {
    terminal.print(JSON.stringify({ file, sizeBytes, ...summary }, undefined, 2));
    return;
  }
  terminal.print(
    `Wrote ${file} (${summary.files.length} files, ${Math.ceil(sizeBytes / 1024)} KiB)`,
  );
  if (summary.missing.length > 0) terminal.print('Missing or incomplete:');
  for (const { item, reason } of summary.missing) terminal.print(`  ${item}: ${reason}`);
  terminal.print(NOTICE);
}
