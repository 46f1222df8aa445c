import { Server, ServerCredentials, status, type sendUnaryData } from '@grpc/grpc-js';
import { expect, it } from '@jest/globals';
import { promisify } from 'node:util';
import { connect } from '../../../../client/index.ts';
import { CliServiceService } from '../../../../proto/gen/raft/v1/cli.ts';

it.each([
  [status.UNAUTHENTICATED, 'unauthenticated'],
  [status.PERMISSION_DENIED, 'permissionDenied'],
  [status.NOT_FOUND, 'rejected'],
])(
  'fails a call with the cause if every server ends GetLeader with the status %i',
  async (code, errorCode) => {
    const server = new Server();
    using cleanup = new DisposableStack();
    cleanup.defer(() => {
      server.forceShutdown();
    });
    server.addService(
      { getLeader: CliServiceService.getLeader },
      {
        getLeader: (_: unknown, done: sendUnaryData<never>) => {
          done({ code, details: 'this caller has no role' });
        },
      },
    );
    const bind = promisify(server.bindAsync.bind(server));
    const port = await bind('127.0.0.1:0', ServerCredentials.createInsecure());
    await using client = connect({ servers: `127.0.0.1:${port}`, timeoutMs: 20_000 });
    await expect(client.add('a', 1n)).rejects.toMatchObject({
      code: errorCode,
      outcome: 'notProposed',
      message: expect.stringContaining('this caller has no role'),
    });
  },
);
