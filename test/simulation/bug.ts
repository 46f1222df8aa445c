import type { decide } from '../../client/routing/retry.ts';
import type { Proposal } from '../../server/atomic/proposal.ts';
import type { UnaryOperations } from '../../server/atomic/grpc/unary.ts';
import type { Lineage } from '../../proto/model/ids.ts';
import type { step } from '../../server/raft/core/step.ts';
import type { StateMachine } from '../../server/raft/node/state-machine.ts';
import type { FileSystem } from '../../server/raft/storage/fs/file-system.ts';
import type { OpenStorage } from '../../server/raft/storage/open-storage.ts';
import type { AddressedMessage, Transport } from '../../server/raft/transport/transport.ts';
import type { flipSomeBit } from './damage.ts';

/** A bug that is planted from outside, at the ports: whatever is not given runs as it is. */
export type Bug = {
  readonly step?: typeof step;
  /** What the node takes a message for that has come to a disk of the history `own`. */
  readonly receive?: (message: AddressedMessage, own: Lineage | undefined) => AddressedMessage;
  /** The disk as one process sees it, from its start to its death. */
  readonly disk?: (disk: FileSystem) => FileSystem;
  readonly storage?: (open: () => Promise<OpenStorage>, disk: FileSystem) => Promise<OpenStorage>;
  readonly machine?: (machine: StateMachine<Proposal>) => StateMachine<Proposal>;
  /** What happens to a disk where a bit flips. */
  readonly damage?: typeof flipSomeBit;
  /** What a server does for its clients. */
  readonly operations?: (operations: UnaryOperations) => UnaryOperations;
  /** What a client does after a failed attempt. */
  readonly decide?: typeof decide;
};

/** The same port, with some of what it does replaced. */
export function replaced<Port extends object>(port: Port, parts: Partial<Port>): Port {
  return new Proxy(port, {
    get: (target, name): unknown => {
      const part: unknown = Reflect.get(name in parts ? parts : target, name);
      // Private fields want their own object.
      return typeof part === 'function' ? part.bind(target) : part;
    },
  });
}

/** The same transport, with what arrives changed by `receive`. */
export function tamperedTransport(
  transport: Transport,
  receive: (message: AddressedMessage) => AddressedMessage,
): Transport {
  return replaced(transport, {
    register: (local, receiver) =>
      transport.register(
        local,
        replaced(receiver, { receive: (message) => receiver.receive(receive(message)) }),
      ),
  });
}
