import { NO_ACCESS_EXIT_CODE } from '../../../common/files/access-denial.ts';
import { printableLine } from '../../../common/text/printable.ts';
import { CONTAINERS } from '../../api/names.ts';
import { containerStatusOf, serverContainerOf, type PodObject } from '../kubernetes-objects.ts';
import type { PodView } from '../observed.ts';
import { lastExitOf } from './pod-causes.ts';
import { NON_ROOT_ID } from '../../resources/pod-security.ts';

const CAUSE_LENGTH_MAX = 200;
const RETRY = 'the kubelet retries within five minutes, or at once if you delete the pod';

/**
 * Reports a server that may not read or write its volume. The volume does not count as corrupt, so
 * its member is not replaced: the data may be intact, and a new volume may have the same fault.
 */
export function withVolumeAccess(view: PodView, pod: PodObject): PodView {
  const isUp = view.report !== undefined || view.corruption !== undefined || view.ready;
  const cause = isUp || view.deleting ? undefined : exitCauseOf(pod);
  return cause === undefined ? view : inaccessible(view, pod, cause);
}

function exitCauseOf(pod: PodObject): string | undefined {
  const server = containerStatusOf(pod, CONTAINERS.server);
  const { exitCode, message = '' } = lastExitOf(server) ?? {};
  // Kubernetes still shows the last exit after a successful start.
  if (exitCode !== NO_ACCESS_EXIT_CODE || server?.started === true) return undefined;
  return /^atomic-server: (.+)/m.exec(message)?.[1] ?? `exit code ${exitCode}`;
}

function inaccessible(view: PodView, pod: PodObject, cause: string): PodView {
  const [withoutAdvice = ''] = cause.split(';');
  const owner = ownerOf(pod);
  const remedy = cause.includes('EROFS')
    ? `it is read-only, so repair the disk or its mount options until ${owner} can write to it`
    : `give the volume the owner ${owner} (chown -R, and chmod -R u+rwX), or use a storage driver that applies fsGroup`;
  const failure = `the server cannot use the volume of claim data-${pod.metadata.name}`;
  const problem = `${failure}: ${printableLine(withoutAdvice, CAUSE_LENGTH_MAX)}; ${remedy}; ${RETRY}`;
  return { ...view, problem, lacksVolumeAccess: true };
}

/** Reads the IDs from the pod instead of the spec, because the platform may have assigned them. */
function ownerOf({ spec }: PodObject): string {
  const { runAsUser = NON_ROOT_ID, runAsGroup } = {
    ...spec?.securityContext,
    ...serverContainerOf(spec)?.securityContext,
  };
  return runAsGroup === undefined ? String(runAsUser) : `${runAsUser}:${runAsGroup}`;
}
