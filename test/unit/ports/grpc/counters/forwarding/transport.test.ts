import { Metadata, Server, ServerCredentials, credentials } from '@grpc/grpc-js';
import { describe, expect, it } from '@jest/globals';
import { promisify } from 'node:util';
import {
  ForwardingServiceService,
  type ForwardRequest,
  type ForwardingServiceServer,
} from '../../../../../../proto/gen/atomic/v1/forwarding.ts';
import { toPeerId } from '../../../../../../proto/model/peer-id.ts';
import { grpcForwardingTransport } from '../../../../../../server/ports/grpc/counters/forwarding/transport.ts';
import { systemClock } from '../../../../../../server/raft/clock/clock.ts';

const access = { channelOptions: () => ({}), metadata: () => new Metadata(), check: ignore };

function ignore(): undefined {
  return undefined;
}

describe('a link to the leader', () => {
  it('forwards a position only if it is of the lineage of the group', async () => {
    const received = Promise.withResolvers<ForwardRequest>();
    const handlers: ForwardingServiceServer = {
      forward: (call) => {
        call.on('data', received.resolve);
        call.sendMetadata(new Metadata());
      },
    };
    const server = new Server();
    server.addService(ForwardingServiceService, handlers);
    const bind = promisify(server.bindAsync.bind(server));
    const port = await bind('127.0.0.1:0', ServerCredentials.createInsecure());
    const link = grpcForwardingTransport({
      group: 'Test',
      clock: systemClock,
      credentials: credentials.createInsecure(),
      access,
    }).connect(toPeerId(`127.0.0.1:${port}`), { clusterId: '', lineage: 'own' });
    try {
      for (const lineage of ['own', 'other']) {
        const seen = { lineage, term: 2, index: 3 };
        link.registerSession({ deadline: Infinity, seen, succeeded: ignore, failed: ignore });
      }
      const { calls } = await received.promise;
      expect(calls.map(({ position }) => position)).toEqual(['own:2:3', undefined]);
    } finally {
      link.close();
      server.forceShutdown();
    }
  });
});
