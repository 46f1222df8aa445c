import { z } from 'zod';
import type { GetReplicaResponse } from '../../../proto/gen/raft/v1/cli.ts';
import type { PodObject } from '../../observation/kubernetes-objects.ts';
import { ordinalOfPeer, podName, type ClusterName } from '../../resources/names.ts';
import { diskReport } from './disk-report.ts';
import type { VolumeReading } from './inventory.ts';

const text = z.string();
const position = z.object({ term: z.int(), index: z.int() }).optional();
const peers = z.array(text);

/** What `atomic admin inspect --json` prints of the one group of a member. */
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
    damage: text,
    verified: z.boolean(),
    version: text,
    stateHash: text,
  }),
]);

/** What the pod of a reader has left behind of the volume of the member `ordinal`. */
export function readingOf(
  cluster: ClusterName,
  ordinal: number,
  { status }: PodObject,
): VolumeReading {
  const ended = status?.containerStatuses?.[0]?.state?.terminated;
  if (ended !== undefined) return ofEnd(cluster, ordinal, ended);
  if (status?.phase !== 'Failed') return { type: 'underWay' };
  return failed(status.message ?? status.reason ?? 'its reader did not start');
}

function ofEnd(
  cluster: ClusterName,
  ordinal: number,
  { exitCode, message = '' }: { readonly exitCode: number; readonly message?: string },
): VolumeReading {
  if (exitCode !== 0) {
    // The end of its log, of which the last line says why.
    const why = message.trim().split('\n').at(-1) ?? '';
    return failed(why === '' ? `its reader ended with exit code ${String(exitCode)}` : why);
  }
  const replica = inspected(message);
  if (replica === undefined) return failed('its reader left no report behind');
  const { peerId } = replica;
  if (peerId === '' || ordinalOfPeer(cluster, peerId) === ordinal) {
    return { type: 'read', report: diskReport(cluster, replica) };
  }
  return failed(`it holds the disk of ${peerId}, not of ${podName(cluster.name, ordinal)}`);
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
