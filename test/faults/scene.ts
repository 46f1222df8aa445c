import type { MembershipClient } from '../../client/admin/membership-client.ts';
import type { ClusterProcess, ServerProcess } from '../support/cluster-process.ts';
import type { SmallDisk } from '../support/small-disk.ts';
import type { ServerNetwork } from './server-network.ts';
import type { Tally } from './tally.ts';
import type { Victims } from './victims.ts';

/** All that faults are done to. */
export type Scene = {
  readonly cluster: ClusterProcess;
  readonly victims: Victims;
  /** Undefined where the servers share one network, which cannot be disturbed. */
  readonly network: ServerNetwork | undefined;
  /** By the number of its server; none where they share the disk of the machine. */
  readonly disks: readonly SmallDisk[];
  /** Loads the group for a while beyond measure. */
  readonly storm: (forMs: number) => void;
  /** Servers whose link is slow already. */
  readonly slow: Set<ServerProcess>;
  readonly admin: MembershipClient;
  /** Whether the members are being changed. */
  readonly changing: { now: boolean };
  /** The leader that clients follow now. */
  readonly leader: () => ServerProcess | undefined;
  readonly tally: Tally;
  /** Notes what is done, for whoever has to explain a failure. */
  readonly journal: (line: string) => void;
  /** Ends all waiting. */
  readonly stop: AbortSignal;
};
