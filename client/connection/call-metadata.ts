import { Metadata } from '@grpc/grpc-js';
import type { Origin } from '../../proto/model/lineage-path.ts';

const GROUP = 'atomic-group';
const LINEAGE = 'atomic-lineage';
const CLUSTER_ID = 'atomic-cluster-id';
const INCARNATION = 'atomic-incarnation';
const SUPERSEDED = 'atomic-superseded';

/** Origin that a server reports with every response, percent-encoded. Missing fields are empty. */
export type ReportedOrigin = Origin & {
  /** Incarnation of the server's disk, if the disk holds this lineage. */
  readonly incarnation: string;
  /** Incarnation of the server's disk, if this lineage has superseded it; otherwise empty. */
  readonly superseded: string;
};

/**
 * Returns the metadata of a call: the group, because one port may serve several, and the newest
 * origin that the client has seen, so that a superseded server rejects the call.
 */
export function callMetadata(group: string, { lineage, clusterId }: Origin): Metadata {
  const metadata = new Metadata();
  metadata.set(GROUP, group);
  if (lineage !== '') metadata.set(LINEAGE, lineage);
  if (clusterId !== '') metadata.set(CLUSTER_ID, clusterId);
  return metadata;
}

export function reportedOrigin(metadata: Metadata): ReportedOrigin {
  const value = (key: string): string => String(metadata.get(key)[0] ?? '');
  return {
    lineage: value(LINEAGE),
    clusterId: value(CLUSTER_ID),
    incarnation: value(INCARNATION),
    superseded: value(SUPERSEDED),
  };
}

/** Whether the metadata reports an origin. The trailers of an error from a proxy do not. */
export function hasOrigin(metadata: Metadata): boolean {
  return metadata.get(LINEAGE).length > 0 || metadata.get(CLUSTER_ID).length > 0;
}
