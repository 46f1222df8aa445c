import { z } from 'zod';
import type { GetReplicaResponse } from '../../../proto/gen/raft/v1/cli.ts';
import { containerStatusOf, type PodObject } from '../../observation/kubernetes-objects.ts';
import { CONTAINERS, ordinalOfPeer, podName, type ClusterName } from '../../resources/names.ts';
import { diskReport } from './disk-report.ts';
import type { VolumeReading } from './inventory.ts';

const text = z.string();
const position = z.object({ term: z.int(), index: z.int() }).optional();
const peers = z.array(text);

/** The output of `atomic admin inspect --json` for a member, which has exactly one group. */
const inspectedSchema = z.tuple([
  z.object({
    peerId: text,
    state: text,
    clusterId: text,
    incarnation: text,
    lineage: text,
    joined: z.boolean(),
    supersededBy: text,
    term: z.int(),
    votedFor: text,
    lastLog: position,
    snapshot: position,
    committedIndex: z.int(),
    knownAppliedIndex: z.int(),
    peers,
    outgoingPeers: peers,
    learners: peers,
    configurationIndex: z.int(),
    fence: z.int(),
    reset: z.object({ planHash: text, phase: text }).optional(),
    corruption: text,
    verified: z.boolean(),
    version: text,
    stateHash: text,
    // Older images do not report problems.
    problems: z
      .array(z.object({ kind: text, peer: text, message: text, active: z.boolean() }))
      .default([]),
  }),
]);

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
  const replica = inspected(message);
  if (replica === undefined) return failed('the reader produced no valid report');
  const { peerId } = replica;
  if (peerId === '' || ordinalOfPeer(cluster, peerId) === ordinal) {
    return { type: 'read', report: diskReport(cluster, replica) };
  }
  return failed(`the volume holds the data of ${peerId}, not of ${podName(cluster.name, ordinal)}`);
}

function inspected(message: string): GetReplicaResponse | undefined {
  try {
    const [{ lastLog, snapshot, reset, ...replica }] = inspectedSchema.parse(JSON.parse(message));
    return { ...replica, lastLog, snapshot, reset };
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof z.ZodError) return undefined;
    throw error;
  }
}

function failed(message: string): VolumeReading {
  return { type: 'failed', message };
}
