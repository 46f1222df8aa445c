import type { Http2Session, ServerHttp2Stream } from 'node:http2';
import { PEER_WINDOW_BYTES } from '../raft/transport/peer/peer-channel-options.ts';
import { isRejected, type UnfinishedMessages } from './unfinished-messages.ts';

/** Applies the HTTP/2 limits of the streams that carry Raft messages or forwarded calls. */
export class PeerStreams {
  readonly #unfinished: UnfinishedMessages;
  readonly #widened = new WeakSet<Http2Session>();

  /** `unfinished` has its own budget, so that other callers cannot get a member disconnected. */
  constructor(unfinished: UnfinishedMessages) {
    this.#unfinished = unfinished;
  }

  /** Watches a peer's stream that was passed to grpc-js. */
  watch(stream: ServerHttp2Stream): void {
    this.#unfinished.watch(stream);
    stream.once('data', () => {
      if (!isRejected(stream)) this.#widenWindow(stream.session);
    });
  }

  /**
   * The default flow-control window would limit replication to 64 KiB per round trip. Other
   * connections keep it, because it bounds the memory of a paused stream.
   */
  #widenWindow(session: Http2Session | undefined): void {
    if (session === undefined || session.destroyed || this.#widened.has(session)) return;
    this.#widened.add(session);
    session.settings({ initialWindowSize: PEER_WINDOW_BYTES });
    session.setLocalWindowSize(PEER_WINDOW_BYTES);
  }
}
