// Child process of the operator benchmark. It hosts the fake API server and the fake members, so
// that their CPU time and memory are not attributed to the operator.
import { Server, ServerCredentials, status, type handleUnaryCall } from '@grpc/grpc-js';
import type { KubernetesApi } from '../../../operator/controller/api-client.ts';
import { ApiError } from '../../../operator/controller/api-error.ts';
import { systemClock } from '../../../operator/controller/clock.ts';
import type { Replica } from '../../../operator/observation/group/replicas.ts';
import {
  CliServiceService,
  type AddPeerRequest,
  type BootstrapRequest,
  type ChangePeersRequest,
  type ClaimOperatorRequest,
  type GetStatusRequest,
} from '../../../proto/gen/raft/v1/cli.ts';
import { FakeKubernetes } from '../../support/operator/fake-kubernetes.ts';

/** An IPC request for a method of KubernetesApi or FakeKubernetes. */
export type Call = {
  readonly id: number;
  readonly method: keyof KubernetesApi | 'applyClusters' | 'progress';
  readonly args: readonly unknown[];
};

/** An IPC response, or one event of a watch. */
export type Reply = {
  readonly id: number;
  readonly result?: unknown;
  readonly error?: { readonly message: string; readonly code: number; readonly reason: string };
};

export type Progress = {
  readonly settled: number;
  readonly calls: number;
  readonly writes: number;
  readonly watches: number;
};

const TIMEOUT_MS = 1_000;
const kubernetes = new FakeKubernetes(systemClock);
const { api, members } = kubernetes;

function send(reply: Reply): void {
  process.send?.(reply);
}

function progress(): Progress {
  const { requests, writes } = api;
  const watches = requests.filter(({ verb }) => verb === 'watch').length;
  return { settled: kubernetes.settled(), calls: requests.length, writes: writes.length, watches };
}

async function watch(id: number, args: readonly unknown[]): Promise<undefined> {
  const [type, options] = args as Parameters<KubernetesApi['watch']>;
  const { signal } = new AbortController();
  for await (const result of api.watch(type, { ...options, signal })) send({ id, result });
  return undefined;
}

async function resultOf({ id, method, args }: Call): Promise<unknown> {
  if (method === 'progress') return progress();
  if (method === 'watch') return watch(id, args);
  if (method === 'applyClusters') {
    kubernetes.applyClusters(Number(args[0]));
    return undefined;
  }
  const serve = api[method].bind(api) as (...of: readonly unknown[]) => Promise<unknown>;
  return serve(...args);
}

process.on('message', (call: Call) => {
  const { id } = call;
  resultOf(call).then(
    (result) => {
      send({ id, result });
    },
    (error: unknown) => {
      const { code, reason } = error instanceof ApiError ? error : { code: 500, reason: '' };
      send({ id, error: { message: String(error), code, reason } });
    },
  );
});
process.on('disconnect', () => {
  process.exit(0);
});

/** Returns a gRPC handler that dispatches to the fake member at the address that was called. */
function handler<Q, R>(call: (replica: Replica, request: Q) => Promise<R>): handleUnaryCall<Q, R> {
  return (received, respond) => {
    const [ip = ''] = received.getHost().split(':');
    const replica = members.connect(ip, () => '');
    call(replica, received.request).then(
      (response) => {
        respond(null, response);
      },
      (error: unknown) => {
        respond({ code: status.FAILED_PRECONDITION, details: String(error) });
      },
    );
  };
}

const server = new Server();
server.addService(CliServiceService, {
  getStatus: handler((replica, { linearizable }: GetStatusRequest) =>
    replica.status({ linearizable, timeoutMs: TIMEOUT_MS }),
  ),
  bootstrap: handler(async (replica, { peerId, clusterId }: BootstrapRequest) => {
    await replica.bootstrap(peerId, clusterId, TIMEOUT_MS);
    return {};
  }),
  claimOperator: handler(async (replica, { guard = {} }: ClaimOperatorRequest) => {
    await replica.claimOperator(guard, TIMEOUT_MS);
    return {};
  }),
  addPeer: handler(async (replica, { peerId, guard = {} }: AddPeerRequest) => {
    await replica.addPeer(peerId, guard, TIMEOUT_MS);
    return { oldPeers: [], newPeers: [] };
  }),
  changePeers: handler(async (replica, { newPeers, guard = {} }: ChangePeersRequest) => {
    await replica.changePeers(newPeers, guard, TIMEOUT_MS);
    return { oldPeers: [], newPeers: [...newPeers] };
  }),
});
server.bindAsync('0.0.0.0:0', ServerCredentials.createInsecure(), (error, port) => {
  if (error !== null) throw error;
  send({ id: 0, result: port });
});
