import { Client, credentials } from '@grpc/grpc-js';
import { loadSync, type ServiceDefinition } from '@grpc/proto-loader';

const REFLECTION = 'node_modules/@grpc/reflection/build/proto/grpc/reflection/v1/reflection.proto';

/** Sends one request to a server's gRPC reflection, and returns the responses. */
export async function reflect(address: string, request: object): Promise<unknown> {
  const service = loadSync(REFLECTION)['grpc.reflection.v1.ServerReflection'] as ServiceDefinition;
  const method = service['ServerReflectionInfo'];
  if (method === undefined) throw new Error(`${REFLECTION} has no ServerReflectionInfo`);
  const client = new Client(address, credentials.createInsecure());
  try {
    const { path, requestSerialize, responseDeserialize } = method;
    const call = client.makeBidiStreamRequest(path, requestSerialize, responseDeserialize);
    call.end(request);
    return await call.toArray();
  } finally {
    client.close();
  }
}
