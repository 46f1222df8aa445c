import { dirname, join, resolve } from 'node:path';
import { program, runInCluster } from './cluster-access.ts';

const CHARTS = resolve(import.meta.dirname, '../../../helm');

export const OPERATOR_CHART = join(CHARTS, 'atomic-operator');
export const CLUSTER_CHART = join(CHARTS, 'atomic-cluster');

/** Runs helm against the cluster and resolves with its output. */
export function helm(...args: readonly string[]): Promise<string> {
  return runInCluster([program('helm'), ...args]);
}

/**
 * Pastes the commands of a release's notes, unchanged, into a shell that stops at the first failure,
 * and resolves with the output. The commands are the paragraphs that follow a colon.
 */
export async function runNotes(release: string, namespace: string): Promise<string> {
  const paragraphs = (await helm('get', 'notes', release, '-n', namespace)).split('\n\n');
  const commands = paragraphs.filter((_, at) => paragraphs[at - 1]?.endsWith(':') === true);
  return runCommands(commands.join('\n'));
}

/** Runs kubectl and Helm commands in a shell that stops at the first failure. */
export function runCommands(commands: string): Promise<string> {
  const path = `PATH=${dirname(program('helm'))}:${process.env['PATH'] ?? ''}`;
  return runInCluster(['env', path, 'bash', '-e'], `${commands}\n`);
}

/** Removes blank lines at the end of each YAML document, which differ between Helm versions. */
export function trimDocuments(manifests: string): string {
  return manifests.replaceAll(/\s*\n---\n/g, '\n---\n').trim();
}
