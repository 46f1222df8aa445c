import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { packageVersion } from '../../common/process/version.ts';
import { isNotInstalled, run } from '../local-kubernetes/command.ts';
import { contentReference, referenceText, type ImageReference } from './image-reference.ts';
import { temporaryFolder } from './temporary-folder.ts';
import { explain, indent, messageOf } from './terminal.ts';

export const BUILDER_NAMES = ['docker', 'podman', 'buildah'] as const;
export type BuilderName = (typeof BUILDER_NAMES)[number];

export type BuildOptions = {
  readonly repository: string;
  readonly baseImage: string | undefined;
  /** Such as linux/arm64. Undefined selects the builder's own platform. */
  readonly platform: string | undefined;
};

const PROJECT = resolve(import.meta.dirname, '../..');
const PROBE_TIMEOUT_MS = 30_000;
/** Name of the latest build, until its content tag is known. */
const BUILD_NAME = 'localhost/atomicraft:build';

/**
 * Returns the first of `candidates` that works. An installed program is not enough: docker needs
 * its daemon, and podman may need its virtual machine.
 *
 * @throws Error that says why each candidate is unusable.
 */
export async function findBuilder(
  candidates: readonly BuilderName[],
  signal: AbortSignal,
): Promise<BuilderName> {
  const failures: string[] = [];
  for (const name of candidates) {
    const timeout = AbortSignal.timeout(PROBE_TIMEOUT_MS);
    try {
      await run(name, ['info'], { signal: AbortSignal.any([signal, timeout]) });
      return name;
    } catch (error) {
      signal.throwIfAborted();
      failures.push(`${name}: ${timeout.aborted ? 'did not respond' : probeFailure(error)}`);
    }
  }
  throw new Error(
    `cannot build the image, because no builder works:\n${indent(failures.join('\n'))}\n` +
      'Start the Docker daemon, or install podman or buildah.',
  );
}

function probeFailure(error: unknown): string {
  if (isNotInstalled(error)) return 'not installed';
  const lines = messageOf(error).split('\n');
  return lines.find((line) => /cannot connect|permission denied/i.test(line)) ?? lines.at(-1) ?? '';
}

/** Builds deploy/Dockerfile and tags the image with a hash of its content. */
export async function buildImage(
  builder: BuilderName,
  options: BuildOptions,
  signal: AbortSignal,
): Promise<ImageReference> {
  const { repository, baseImage, platform } = options;
  const inProject = { cwd: PROJECT, signal };
  await run('npm', ['run', '--silent', 'build', '--', 'image-files'], inProject);
  const revision = await run('git', ['rev-parse', 'HEAD'], inProject).catch(() => 'unknown');
  using folder = temporaryFolder();
  const idFile = join(folder.path, 'id');
  const args = [
    'build',
    '--file=deploy/Dockerfile',
    '--target=prebuilt',
    `--tag=${BUILD_NAME}`,
    `--iidfile=${idFile}`,
    `--build-arg=VERSION=${packageVersion()}`,
    `--build-arg=REVISION=${revision.trim()}`,
    ...(baseImage === undefined ? [] : [`--build-arg=NODE_IMAGE=${baseImage}`]),
    ...(platform === undefined ? [] : [`--platform=${platform}`]),
    // Without a cache or a fixed time, unchanged code would get a new image ID and so a new tag.
    ...(builder === 'docker' ? [] : ['--timestamp=0']),
    '.',
  ];
  await run(builder, args, inProject).catch(
    explain(
      'build the image',
      'If the base image cannot be pulled, name a reachable copy with --base-image. ' +
        'To use another builder, pass --builder.',
    ),
  );
  const image = contentReference(repository, readFileSync(idFile, 'utf8').trim());
  await run(builder, ['tag', BUILD_NAME, referenceText(image)], { signal });
  return image;
}
