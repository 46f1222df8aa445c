import { Metadata } from '@grpc/grpc-js';
import type { Origin } from '../../proto/model/lineage-path.ts';

const GROUP = 'atomic-group';
const LINEAGE = 'atomic-lineage';
const CLUSTER_ID = 'atomic-cluster-id';
const INCARNATION = 'atomic-incarnation';
const SUPERSEDED = 'atomic-superseded';

/** What a server tells of itself with every answer, percent-encoded; empty what it does not tell. */
export type Told = Origin & {
  /** Of the disk that holds this history. */
  readonly incarnation: string;
  /** Of a disk that only knows of it, and stands back for it; empty if it holds it. */
  readonly superseded: string;
};

/**
 * Names the group that a call is for, as one port may serve several, and what the caller has seen of
 * it: a server that its group has gone on without does nothing for this caller.
 */
export function callMetadata(group: string, { lineage, clusterId }: Origin): Metadata {
  const metadata = new Metadata();
  metadata.set(GROUP, group);
  if (lineage !== '') metadata.set(LINEAGE, lineage);
  if (clusterId !== '') metadata.set(CLUSTER_ID, clusterId);
  return metadata;
}

export function toldBy(metadata: Metadata): Told {
  const value = (key: string): string => String(metadata.get(key)[0] ?? '');
  return {
    lineage: value(LINEAGE),
    clusterId: value(CLUSTER_ID),
    incarnation: value(INCARNATION),
    superseded: value(SUPERSEDED),
  };
}
