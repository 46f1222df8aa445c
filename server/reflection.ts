import { loadSync } from '@grpc/proto-loader';
import { ReflectionService } from '@grpc/reflection';
import { fileURLToPath } from 'node:url';
import type { GrpcPort } from './grpc/grpc-port.ts';

const FILES = ['atomic/v1/atomic.proto', 'example/atomic.proto', 'raft/v1/cli.proto'];

/** Registers gRPC server reflection, which lets tools such as grpcurl list the services. */
export function addReflection(port: GrpcPort): void {
  const folder = fileURLToPath(new URL('../proto', import.meta.url));
  const definition = loadSync(FILES, { includeDirs: [folder], keepCase: true, longs: String });
  new ReflectionService(definition).addToServer(port);
}
