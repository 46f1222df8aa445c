import type { NodeApi } from '../../raft/index.ts';
import type { Proposal } from '../proposal.ts';

/** The part of a Raft node that the service uses. */
export type ServiceNode = Pick<
  NodeApi<Proposal>,
  | 'apply'
  | 'readIndex'
  | 'leaderId'
  | 'isLeader'
  | 'peer'
  | 'origin'
  | 'formatStatus'
  | 'lastLogId'
  | 'commitPosition'
  | 'lacksPosition'
  | 'logContinuity'
>;
