import type { TurnQueues } from '../../../common/scheduling/turn-queue.ts';
import type { Sender } from '../../../common/session/sender.ts';
import type { Clock } from '../../raft/index.ts';
import type { Users } from '../access/users.ts';
import type { Calls } from '../calls/calls.ts';
import type { CallerMemory } from '../resources/caller-memory.ts';
import type { InputClock } from '../resources/input-clock.ts';
import type { ServerFacts } from './commands/command.ts';
import type { RespMonitor } from './stats.ts';

export type KeyspaceSender = Pick<
  Sender,
  'enqueue' | 'evaluate' | 'list' | 'lock' | 'operations' | 'batchOperationsMax'
>;

/** What the connections of one port share. */
export type ConnectionContext = RespMonitor & {
  readonly senderOf: (keyspace: string) => KeyspaceSender;
  readonly clock: Clock;
  readonly calls: Calls;
  /** The keyspace is `NO_KEYSPACE` for a connection that has not authenticated. */
  readonly serverOf: (keyspace: string) => ServerFacts;
  readonly memory: CallerMemory;
  readonly users: Users;
  readonly turns: TurnQueues;
  readonly input: Pick<InputClock, 'arrivalOf'>;
};
