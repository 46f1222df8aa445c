import { loadSync } from '@grpc/proto-loader';
import { ReflectionService } from '@grpc/reflection';
import { fileURLToPath } from 'node:url';
import type { GrpcPort } from './grpc/grpc-port.ts';

const FILES = ['atomic/v1/atomic.proto', 'example/atomic.proto', 'raft/v1/cli.proto'];

/** Lets tools ask the server which services it has (gRPC reflection); off by default. */
export function addReflection(port: GrpcPort): void {
  const folder = fileURLToPath(new URL('../proto', import.meta.url));
  const definition = loadSync(FILES, { includeDirs: [folder], keepCase: true, longs: String });
  new ReflectionService(definition).addToServer(port);
}
