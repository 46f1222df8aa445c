import type { PeerId } from '../../../common/model/ids.ts';
import { RaftError } from '../../../common/model/error.ts';
import type {
  AddressedMessage,
  Receiver,
  MessageRejection,
  SnapshotCopyClient,
  Transport,
} from '../../../server/raft/transport/transport.ts';

const rejectOnAbort = (signal: AbortSignal): Promise<never> =>
  new Promise((_, reject) => {
    signal.addEventListener('abort', () => {
      reject(new RaftError('ECANCELED', 'the copy was aborted'));
    });
  });

const SILENT: SnapshotCopyClient = {
  list: rejectOnAbort,
  read: (_name, _offset, { signal }) => rejectOnAbort(signal),
  close: () => undefined,
};

type LocalMember = Parameters<Transport['register']>[0];

/** Delivers messages between the nodes of one process, in order, one microtask later. */
export class MemoryNetwork {
  readonly #receivers = new Map<string, Receiver>();
  readonly #members = new Map<string, LocalMember>();
  /** Return false to drop a message. */
  deliver: (message: AddressedMessage) => boolean = () => true;
  /** Return true to also drop rejections in that direction. */
  isCut: (from: PeerId, to: PeerId) => boolean = () => false;
  /** Peers whose snapshot downloads hang without an error. */
  readonly silentSources = new Set<PeerId>();

  /** Returns a transport for one node. */
  transport(): Transport {
    return {
      register: (member, receiver) => {
        const key = `${member.group} ${member.peer}`;
        this.#receivers.set(key, receiver);
        this.#members.set(key, member);
        queueMicrotask(() => {
          this.#announce(key, member);
        });
        return () => {
          this.#receivers.delete(key);
          this.#members.delete(key);
        };
      },
      send: (messages) => {
        queueMicrotask(() => {
          for (const message of messages) this.#route(message);
        });
      },
      openCopy: ({ group, peer, copyId }) =>
        this.silentSources.has(peer) ? SILENT : this.#openCopy(`${group} ${peer}`, copyId),
    };
  }

  /** Simulates the handshake: announces a new node and the rest of its group to each other. */
  #announce(key: string, member: LocalMember): void {
    for (const [otherKey, other] of this.#members) {
      if (otherKey === key || other.group !== member.group) continue;
      this.#receivers.get(otherKey)?.announced(member.peer, member.announcement);
      this.#receivers.get(key)?.announced(other.peer, other.announcement);
    }
  }

  #route(addressed: AddressedMessage): void {
    const { from, to } = addressed.message;
    if (!this.deliver(addressed)) return;
    const receiver = this.#receivers.get(`${addressed.group} ${to}`);
    if (receiver === undefined) this.#reportUnreachable(addressed.group, from, to);
    else this.#reportRejection(addressed, receiver.receive(addressed));
  }

  /** Reports a rejection to the sender, unless the return path is cut. */
  #reportRejection(
    { group, message }: AddressedMessage,
    rejection: MessageRejection | undefined,
  ): void {
    if (rejection === undefined || this.isCut(message.to, message.from)) return;
    this.#receivers.get(`${group} ${message.from}`)?.rejected(rejection);
  }

  #reportUnreachable(group: string, from: PeerId, to: PeerId): void {
    this.#receivers.get(`${group} ${from}`)?.unreachable(to);
  }

  #openCopy(key: string, copyId: string): SnapshotCopyClient {
    const source = () => {
      const copy = this.#receivers.get(key)?.openCopy(copyId, 'memory');
      if (copy === undefined) throw new RaftError('ENOENT', 'the snapshot is not offered');
      return copy;
    };
    return {
      list: () => Promise.resolve().then(() => source().files),
      read: (name, offset, { bytesMax }) =>
        Promise.resolve().then(() => source().read(name, offset, bytesMax)),
      isUrgent: () => source().isUrgent?.() ?? false,
      close: () => undefined,
    };
  }
}
