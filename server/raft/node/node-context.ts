import type { PeerId } from '../../../common/model/ids.ts';
import type { Logger } from '../../../common/logging/logger.ts';
import type { Clock } from '../clock/clock.ts';
import type { Event } from '../core/event.ts';
import type { RaftState } from '../core/state.ts';
import type { NodeStorage } from '../storage/node-storage.ts';
import type { Problems } from './health/problems.ts';
import type { PersistQueue } from './persist-queue.ts';
import type { NodeError, StateMachine } from './state-machine.ts';

/** What the components of a running node share. */
export type NodeContext = {
  readonly group: string;
  readonly state: RaftState;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly problems: Problems;
  readonly storage: NodeStorage;
  readonly stateMachine: Pick<StateMachine, 'onSnapshotSave' | 'validateSnapshot'>;
  readonly persist: PersistQueue;
  readonly submit: (event: Event) => void;
  /** Stops the node permanently. */
  readonly fail: (error: NodeError) => void;
  /** False while the disk must not be modified. */
  readonly mayWrite: () => boolean;
  /** Starts a transfer, by default to the best follower. A rejection is ignored. */
  readonly transferLeadership: (target?: PeerId) => void;
};
