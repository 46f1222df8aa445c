// The limits of what a server may report. A tenant chooses the image, so no report is trusted. IDs,
// numbers and lists outside the limits make a report invalid; free text is shortened instead.
import { z } from 'zod';
import type { ReplicaStatus } from '../../../client/admin/index.ts';
import { ORPHANED_RULES_MAX, SEQUENCE_RULES_MAX } from '../../../common/counters/sequences.ts';
import type { GetReplicaResponse } from '../../../proto/gen/raft/v1/cli.ts';
import { parsePosition } from '../../../common/model/commit-position.ts';
import { LINEAGE_LENGTH_MAX } from '../../../common/model/lineage-path.ts';
import { printableLine } from '../../../common/text/printable.ts';
import { ruleKeySchema } from '../../api/cluster/sequences.ts';
import { REPLICAS_MAX } from '../../api/cluster/voters.ts';
import { ordinalOfPeer, podName, type ClusterName } from '../../api/names.ts';

/** Leaves room to add to a number, as the next fence and the term of a reset do. */
const NUMBER_MAX = 10 ** 15;
/** Maximum length of the lists that also hold learners, which an administrator may add. */
export const MEMBERS_MAX = 128;
const PROBLEMS_MAX = 256;
const PEER_LENGTH_MAX = 512;

/** IDs appear in the commands that conditions suggest, so a shell must not interpret them. */
const idOf = (lengthMax: number) =>
  z
    .string()
    .max(lengthMax)
    .regex(/^[\w.~-]*$/);
const textOf = (lengthMax: number) =>
  z.string().transform((text) => printableLine(text, lengthMax));
/** Checks the length first, so that a long list does not cause an issue for each element. */
const listOf = <Item extends z.ZodType>(item: Item, lengthMax: number) =>
  z.array(z.unknown()).max(lengthMax).pipe(z.array(item));

/** A cluster ID, an incarnation or a hash. */
export const idSchema = idOf(64);
const lineage = idOf(LINEAGE_LENGTH_MAX);
const count = z.int().min(0).max(NUMBER_MAX);
const word = textOf(64);
const message = textOf(1_024);
const peer = textOf(PEER_LENGTH_MAX);
const members = listOf(peer, MEMBERS_MAX);
const voters = listOf(peer, REPLICAS_MAX).refine(
  (peers) => new Set(peers).size === peers.length,
  'a voter is listed twice',
);
const logId = z.object({ term: count, index: count }).optional();
const problem = z.object({ kind: word, peer, message, active: z.boolean() });

const sharedFields = {
  peerId: peer,
  state: word,
  clusterId: idSchema,
  incarnation: idSchema,
  lineage,
  joined: z.boolean(),
  term: count,
  committedIndex: count,
  knownAppliedIndex: count,
  peers: voters,
  outgoingPeers: voters,
  learners: members,
  configurationIndex: count,
  fence: count,
  version: textOf(128),
  problems: listOf(problem, PROBLEMS_MAX),
};

const follower = z.object({
  peerId: peer,
  incarnation: idSchema,
  voter: z.boolean(),
  matchIndex: count,
  nextIndex: count,
  lastContactMs: z.number(),
  installingSnapshot: z.boolean(),
  readonly: z.boolean(),
});

/** A GetStatus response. */
export const statusSchema: z.ZodType<ReplicaStatus> = z.object({
  ...sharedFields,
  leaderId: peer,
  readonly: z.boolean(),
  firstIndex: count,
  lastIndex: count,
  diskIndex: count,
  snapshotIndex: count,
  committedConfigurationIndex: count,
  formatVersion: count,
  followers: listOf(follower, MEMBERS_MAX),
  diskFull: z.boolean(),
  unavailableVoters: members,
  commitPosition: z
    .string()
    .refine((text) => parsePosition(text) !== undefined, 'it is not a commit position')
    .optional(),
  lacksPosition: z.boolean().optional(),
  usersRevision: idSchema.optional(),
  memoryBudgetBytes: count.optional(),
});

/** A GetReplica response, or one group in the output of `atomic admin inspect --json`. */
export const diskSchema: z.ZodType<GetReplicaResponse> = z
  .object({
    ...sharedFields,
    supersededBy: lineage,
    votedFor: peer,
    lastLog: logId,
    snapshot: logId,
    reset: z.object({ planHash: idSchema, phase: word }).optional(),
    corruption: message,
    verified: z.boolean(),
    stateHash: word,
  })
  .transform(({ lastLog, snapshot, reset, ...disk }) => ({ ...disk, lastLog, snapshot, reset }));

/** The size of a server's keys in bytes. */
export const usageSchema = count;

/** A ListSequences response. Its numbers are limited by their types. */
export const rulesSchema = listOf(ruleKeySchema, SEQUENCE_RULES_MAX + ORPHANED_RULES_MAX);

/** The fields by which a report names its server and the voters. */
export type Membership = Pick<ReplicaStatus, 'peerId' | 'peers' | 'outgoingPeers'>;

/** Returns the report of a server of `cluster` within its limits, or why it is invalid. */
export function checkReport<Report extends Membership>(
  cluster: ClusterName,
  schema: z.ZodType<Report>,
  input: unknown,
): { readonly report: Report } | { readonly rejection: string } {
  const { data: report, error } = schema.safeParse(input);
  if (report === undefined) {
    const [first] = error?.issues ?? [];
    return { rejection: `${z.core.toDotPath(first?.path ?? [])}: ${first?.message ?? ''}` };
  }
  const isOwn = (id: string): boolean => ordinalOfPeer(cluster, id) !== undefined;
  const foreign = [...report.peers, ...report.outgoingPeers].find((voter) => !isOwn(voter));
  // The caller ignores another cluster's server, which may have been given a pod's old address.
  if (foreign === undefined || !isOwn(report.peerId)) return { report };
  const pods = `${podName(cluster.name, 0)} to ${podName(cluster.name, REPLICAS_MAX - 1)}`;
  return { rejection: `the voter ${foreign} is not one of the pods ${pods}` };
}
