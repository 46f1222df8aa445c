import type { MembershipClient } from '../../client/admin/membership-client.ts';
import type { ClusterProcess, ServerProcess } from '../support/processes/cluster-process.ts';
import type { SmallDisk } from '../support/disk/small-disk.ts';
import type { ServerNetwork } from './server-network.ts';
import type { Tally } from './tally.ts';
import type { ServerProcesses } from './server-processes.ts';

/** The system under test and the state that all faults share. */
export type FaultContext = {
  readonly cluster: ClusterProcess;
  readonly processes: ServerProcesses;
  /** Undefined if the servers share the host network. */
  readonly network: ServerNetwork | undefined;
  /** Disks by server number. Empty if the servers share the host disk. */
  readonly disks: readonly SmallDisk[];
  /** Starts a burst of requests that lasts `forMs`. */
  readonly storm: (forMs: number) => void;
  /** Servers whose bandwidth is currently limited. */
  readonly slow: Set<ServerProcess>;
  readonly admin: MembershipClient;
  /** Whether a membership change is in progress. */
  readonly changing: { now: boolean };
  /** Returns the leader that a client currently uses. */
  readonly leader: () => ServerProcess | undefined;
  readonly tally: Tally;
  /** Records a line in the journal that is printed after a failure. */
  readonly journal: (line: string) => void;
  /** Aborts all waits. */
  readonly stop: AbortSignal;
};
