import { join, resolve } from 'node:path';
import { program, runInCluster } from './cluster-access.ts';

const CHARTS = resolve(import.meta.dirname, '../../../helm');

export const OPERATOR_CHART = join(CHARTS, 'atomic-operator');
export const CLUSTER_CHART = join(CHARTS, 'atomic-cluster');

/** Runs helm against the cluster and resolves with its output. */
export function helm(...args: readonly string[]): Promise<string> {
  return runInCluster([program('helm'), ...args]);
}

/** Removes blank lines at the end of each YAML document, which differ between Helm versions. */
export function trimDocuments(manifests: string): string {
  return manifests.replaceAll(/\s*\n---\n/g, '\n---\n').trim();
}
