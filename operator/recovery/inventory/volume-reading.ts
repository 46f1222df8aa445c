import { z } from 'zod';
import { containerStatusOf, type PodObject } from '../../observation/kubernetes-objects.ts';
import { checkReport, diskSchema } from '../../observation/group/member-reports.ts';
import { CONTAINERS, ordinalOfPeer, podName, type ClusterName } from '../../api/names.ts';
import { diskReport } from './disk-report.ts';
import type { VolumeReading } from './inventory.ts';
import { parseMessage } from '../../observation/jobs/job-outcome.ts';

/** Parses the termination message of the pod that read the volume of member `ordinal`. */
export function readingOf(cluster: ClusterName, ordinal: number, pod: PodObject): VolumeReading {
  const { status } = pod;
  const ended = containerStatusOf(pod, CONTAINERS.reader)?.state?.terminated;
  if (ended !== undefined) return ofEnd(cluster, ordinal, ended);
  if (status?.phase !== 'Failed') return { type: 'inProgress' };
  return failed(status.message ?? status.reason ?? 'the reader pod did not start');
}

function ofEnd(
  cluster: ClusterName,
  ordinal: number,
  { exitCode, message = '' }: { readonly exitCode: number; readonly message?: string },
): VolumeReading {
  if (exitCode !== 0) {
    // The message is the tail of the log, and its last line gives the cause.
    const why = message.trim().split('\n').at(-1) ?? '';
    return failed(why === '' ? `the reader exited with code ${exitCode}` : why);
  }
  // This is the output of `atomic admin inspect --json` for a member, which has exactly one group.
  const [group] = parseMessage(z.tuple([z.looseObject({})]), message) ?? [];
  if (group === undefined) return failed('the reader produced no valid report');
  const checked = checkReport(cluster, diskSchema, group);
  if ('rejection' in checked)
    return failed(`the reader's report is invalid (${checked.rejection})`);
  const { report: replica } = checked;
  const { peerId } = replica;
  if (peerId === '' || ordinalOfPeer(cluster, peerId) === ordinal) {
    return { type: 'read', report: diskReport(cluster, replica) };
  }
  return failed(`the volume holds the data of ${peerId}, not of ${podName(cluster.name, ordinal)}`);
}

function failed(message: string): VolumeReading {
  return { type: 'failed', message };
}
