import { existsSync, linkSync, mkdirSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { buildGoProgram, hashOf } from './go-program.ts';
import { BED_FOLDER } from './paths.ts';

const SOURCES = join(import.meta.dirname, 'programs');
const KUBERNETES_VERSION = { git: 'v1.34.4', major: '1', minor: '34' };

/** The module has no program of its own: it names the one to build and all that it needs. */
const HELM_PROGRAM = 'helm.sh/helm/v4/cmd/helm';

/** The programs inside the one named kubernetes. */
const LINKS = [
  'kube-apiserver',
  'kube-controller-manager',
  'kube-scheduler',
  'kube-proxy',
  'kubelet',
  'kubectl',
  'etcd',
];

/** What is built, each from the Go module in the folder of its name. */
const MODULES = ['pause', 'kubernetes', 'coredns', 'helm'] as const;

type Module = (typeof MODULES)[number];

/**
 * Builds the programs of the cluster from their Go modules: some ten minutes on two cores, or
 * nothing for those whose sources were built before. Resolves with the folder they are in.
 */
export async function buildPrograms(print: (line: string) => void): Promise<string> {
  const built = new Map<Module, string>();
  for (const name of MODULES) built.set(name, await buildModule(name, print));
  const folder = join(BED_FOLDER, `programs-${hashOf(SOURCES)}`);
  if (existsSync(folder)) return folder;
  const unfinished = `${folder}.unfinished`;
  rmSync(unfinished, { recursive: true, force: true });
  mkdirSync(unfinished, { recursive: true });
  for (const [name, program] of built) linkSync(program, join(unfinished, name));
  for (const name of LINKS) symlinkSync('kubernetes', join(unfinished, name));
  renameSync(unfinished, folder);
  return folder;
}

/** Builds one program unless its sources were built before; resolves with its path. */
export function buildModule(name: Module, print: (line: string) => void): Promise<string> {
  return buildGoProgram(
    {
      name,
      source: join(SOURCES, name),
      folder: join(BED_FOLDER, 'built'),
      ...(name === 'kubernetes' && { linkerFlags: versionFlags() }),
      ...(name === 'helm' && { main: HELM_PROGRAM }),
    },
    print,
  );
}

/** Without these the API server calls itself v0.0.0, which clients refuse. */
function versionFlags(): string {
  const values = {
    gitVersion: KUBERNETES_VERSION.git,
    gitMajor: KUBERNETES_VERSION.major,
    gitMinor: KUBERNETES_VERSION.minor,
    gitTreeState: 'archive',
    buildDate: '2026-01-01T00:00:00Z',
  };
  const packages = ['k8s.io/component-base/version', 'k8s.io/client-go/pkg/version'];
  const flags = packages.flatMap((name) =>
    Object.entries(values).map(([key, value]) => `-X ${name}.${key}=${value}`),
  );
  return ['-s', '-w', ...flags].join(' ');
}
