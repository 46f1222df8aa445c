import type { GetReplicaResponse, ReplicaLogId } from '../../../proto/gen/raft/v1/cli.ts';

/** What the disk of a member holds, for a person: one line for each thing that there is to say. */
export function replicaText(replica: GetReplicaResponse): string {
  const { peers, outgoingPeers, learners, reset, votedFor, term } = replica;
  const rows: readonly (readonly [string, string])[] = [
    ['peer', replica.peerId],
    ['state', replica.state],
    ['disk', replica.incarnation],
    ['cluster', replica.clusterId],
    ['lineage', replica.lineage],
    ['superseded by', replica.supersededBy],
    ['term', votedFor === '' ? String(term) : `${term}, voted for ${votedFor}`],
    ['log ends at', positionText(replica.lastLog)],
    ['snapshot', positionText(replica.snapshot)],
    ['committed', countText(replica.committedIndex)],
    ['applied', countText(replica.knownAppliedIndex)],
    ['voters', `${peers.join(', ')} since ${replica.configurationIndex}`],
    ['leaving', outgoingPeers.join(', ')],
    ['learners', learners.join(', ')],
    ['reset', reset === undefined ? '' : `${reset.phase}, plan ${reset.planHash}`],
    ['verdict', verdictOf(replica)],
  ];
  const shown = rows.filter(([, value]) => value !== '');
  const width = Math.max(...shown.map(([name]) => name.length));
  return shown.map(([name, value]) => `${name.padEnd(width)}  ${value}`).join('\n');
}

function positionText(position: ReplicaLogId | undefined): string {
  const { term, index } = position ?? { term: 0, index: 0 };
  return index === 0 ? 'none' : `${index}, of term ${term}`;
}

/** A disk alone knows of no more than what its snapshot holds. */
function countText(index: number): string {
  return index === 0 ? '' : `${index} at least`;
}

function verdictOf({ corruption, verified }: GetReplicaResponse): string {
  if (corruption !== '') return `DAMAGED: ${corruption}`;
  return verified ? 'sound: log and snapshot were read through' : 'not looked at';
}
