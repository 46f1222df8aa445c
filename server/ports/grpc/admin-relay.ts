import { once } from 'node:events';
import {
  type Client,
  Metadata,
  status,
  type MethodDefinition,
  type ServerUnaryCall,
  type ServerWritableStream,
  type ServiceDefinition,
  type StatusObject,
  type UntypedServiceImplementation,
  type sendUnaryData,
} from '@grpc/grpc-js';
import { connects } from '../../../common/grpc/channel-pool.ts';
import { isServiceError, RELAY_METADATA } from '../../../common/grpc/unary-call.ts';
import { SECRET_METADATA } from '../../../common/security/secret-file.ts';
import { membersOf } from '../../raft/core/configuration.ts';
import { RaftError, peerAddress, type NodeApi } from '../../raft/index.ts';
import { RAFT_ERROR_TRAILERS, grpcErrorOf } from '../../raft/transport/grpc-status.ts';
import type { MemberChannels } from '../../raft/transport/member-channels.ts';

const CONNECT_TIMEOUT_MS = 3_000;

/** The requests of CliService name their group in `groupId`, and the others in `group`. */
type RelayedRequest = { readonly groupId?: string; readonly group?: string };
type UnaryCall = ServerUnaryCall<RelayedRequest, unknown>;
type StreamCall = ServerWritableStream<RelayedRequest, unknown>;
type Method = MethodDefinition<RelayedRequest, unknown>;

export type AdminRelayOptions = {
  readonly findNode: (group: string) => Pick<NodeApi<unknown>, 'status'> | undefined;
  readonly members: MemberChannels;
};

/**
 * Passes administrative calls that carry `RELAY_METADATA` to another member, so that one reachable
 * address is enough to administer a group.
 *
 * The port has checked the caller's role and secret before a call arrives here. The relayed call carries the
 * caller's secret, never this server's, and not the relay key, so it takes at most one hop.
 */
export class AdminRelay {
  readonly #options: AdminRelayOptions;
  readonly #channels: MemberChannels;

  constructor(options: AdminRelayOptions) {
    this.#options = options;
    this.#channels = options.members.separate();
  }

  /** Wraps the handlers of a service that has only unary and server-streaming methods. */
  wrap(
    definition: ServiceDefinition,
    handlers: UntypedServiceImplementation,
  ): UntypedServiceImplementation {
    const wrapped: UntypedServiceImplementation = {};
    for (const [name, method] of Object.entries<Method>(definition)) {
      const handler = handlers[name];
      if (handler === undefined) continue;
      const serveLocally = (...args: unknown[]): void => {
        Reflect.apply(handler, handlers, args);
      };
      wrapped[name] = method.responseStream
        ? (call: StreamCall) => {
            this.#serveStream(method, call, serveLocally).catch((error: unknown) => {
              call.emit('error', statusOf(error));
            });
          }
        : (call: UnaryCall, done: sendUnaryData<unknown>) => {
            this.#serveUnary(method, call, done, serveLocally).catch((error: unknown) => {
              done(statusOf(error));
            });
          };
    }
    return wrapped;
  }

  close(): void {
    this.#channels[Symbol.dispose]();
  }

  async #serveUnary(
    { path, requestSerialize, responseDeserialize }: Method,
    call: UnaryCall,
    done: sendUnaryData<unknown>,
    serveLocally: (call: UnaryCall, done: sendUnaryData<unknown>) => void,
  ): Promise<void> {
    const target = this.#targetOf(call);
    if (target === undefined) {
      serveLocally(call, done);
      return;
    }
    const client = await this.#connect(target);
    // The listener counts the call's memory until `done`.
    if (call.cancelled) {
      done({ code: status.CANCELLED });
      return;
    }
    const relayed = client.makeUnaryRequest(
      path,
      requestSerialize,
      responseDeserialize,
      call.request,
      secretOf(call.metadata),
      { parent: call },
      (error, response) => {
        if (error === null) done(null, response);
        else done(statusOf(error));
      },
    );
    relayed.on('metadata', (headers: Metadata) => {
      call.sendMetadata(ownEntries(headers));
    });
  }

  async #serveStream(
    { path, requestSerialize, responseDeserialize }: Method,
    call: StreamCall,
    serveLocally: (call: StreamCall) => void,
  ): Promise<void> {
    const target = this.#targetOf(call);
    if (target === undefined) {
      serveLocally(call);
      return;
    }
    const client = await this.#connect(target);
    if (call.cancelled) return;
    const relayed = client.makeServerStreamRequest(
      path,
      requestSerialize,
      responseDeserialize,
      call.request,
      secretOf(call.metadata),
      { parent: call },
    );
    relayed.pipe(call, { end: false });
    // An error arrives before the status and rejects both promises.
    await Promise.all([once(relayed, 'end'), once(relayed, 'status')]);
    call.end();
  }

  /**
   * Returns the address to relay to, or undefined if this server must execute the call.
   *
   * @throws RaftError ENOENT unless the address is a member's, so that callers cannot make the
   * server connect to arbitrary hosts.
   */
  #targetOf({ metadata, request }: UnaryCall | StreamCall): string | undefined {
    const [named] = metadata.get(RELAY_METADATA);
    if (named === undefined) return undefined;
    const target = String(named);
    const group = request.groupId ?? request.group ?? '';
    const status = this.#options.findNode(group)?.status();
    if (status === undefined) {
      throw new RaftError('ENOENT', `no node of group "${group}" on this server`);
    }
    if (target === peerAddress(status.peer)) return undefined;
    const known = [...membersOf(status.configuration.configuration), status.leader];
    if (known.some((peer) => peer !== undefined && peerAddress(peer) === target)) return target;
    const text = `cannot relay to ${target}: it is not a member of group "${group}"`;
    throw new RaftError('ENOENT', `${text}; connect to it directly`);
  }

  /** Connects before the call is sent, so that an unreachable member is a definite failure. */
  async #connect(address: string): Promise<Client> {
    this.#channels.dropIfFailed(address);
    const client = this.#channels.to(address, { isOneServer: true });
    if (await connects(client.getChannel(), CONNECT_TIMEOUT_MS)) return client;
    throw new RaftError('EHOSTDOWN', `${address} cannot be reached from the relaying member`);
  }
}

function secretOf(caller: Metadata): Metadata {
  const metadata = new Metadata();
  const [secret] = caller.get(SECRET_METADATA);
  if (secret !== undefined) metadata.set(SECRET_METADATA, secret);
  return metadata;
}

/** Returns the entries that our servers set, without those of HTTP/2 and gRPC. */
function ownEntries(received: Metadata): Metadata {
  const metadata = new Metadata();
  for (const [key, value] of Object.entries(received.getMap())) {
    if (key.startsWith('atomic-') || key.startsWith('raft-')) metadata.set(key, value);
  }
  return metadata;
}

/** Converts an error of the relay or of the relayed call to the caller's status. */
function statusOf(error: unknown): StatusObject {
  if (!isServiceError(error)) return grpcErrorOf(error);
  const { code, details, metadata } = error;
  if (metadata.get(RAFT_ERROR_TRAILERS.code).length > 0) {
    return { code, details, metadata: ownEntries(metadata) };
  }
  const message = `the relayed call failed: ${details}`;
  return grpcErrorOf(new RaftError('EHOSTUNREACH', message, { outcome: 'unknown' }));
}
