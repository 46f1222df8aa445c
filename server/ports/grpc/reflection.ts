import type { Server, ServerDuplexStream, UntypedHandleCall } from '@grpc/grpc-js';
import { ReflectionService } from '@grpc/reflection';
import { FILE_DESCRIPTORS } from '../../../proto/gen/descriptors.ts';
import type { GrpcPort } from './listener/grpc-port.ts';

type ProtoFile = keyof typeof FILE_DESCRIPTORS;
type ReflectionStream = ServerDuplexStream<unknown, unknown>;

const PUBLIC_SERVICE = 'atomic.v1.AtomicService';
const PUBLIC_FILES: readonly ProtoFile[] = [
  'atomic/v1/atomic.proto',
  'google/protobuf/duration.proto',
];

/**
 * Registers gRPC server reflection, which lets tools such as grpcurl call the counter service
 * without its .proto file. With `allServices`, it also describes the administration services and
 * braft's service.
 */
export function addReflection(
  port: GrpcPort,
  { allServices }: { readonly allServices: boolean },
): void {
  const encoded = allServices
    ? Object.values(FILE_DESCRIPTORS)
    : PUBLIC_FILES.map((file) => FILE_DESCRIPTORS[file]);
  // These are the compiler's descriptors. Those that @grpc/proto-loader rebuilds list no imports, so
  // clients cannot resolve google.protobuf.Duration.
  const fileDescriptorProtos = encoded.map((text) => Buffer.from(text, 'base64'));
  const files = {
    format: 'Protocol Buffer 3 DescriptorProto',
    type: {},
    fileDescriptorProtos,
  } as const;
  const reflection = new ReflectionService(
    { files },
    allServices ? {} : { services: [PUBLIC_SERVICE] },
  );
  const addService: Server['addService'] = (definition, handlers) => {
    const limited = Object.entries(handlers).map(
      ([name, handler]) => [name, withBackpressure(handler)] as const,
    );
    port.addService(definition, Object.fromEntries(limited));
  };
  reflection.addToServer({ addService });
}

/** Stops reading requests while the caller is not reading the responses, to bound memory. */
function withBackpressure(handler: UntypedHandleCall): (stream: ReflectionStream) => void {
  return (stream) => {
    Reflect.apply(handler, undefined, [stream]);
    stream.on('data', () => {
      if (stream.writableNeedDrain) stream.pause();
    });
    stream.on('drain', () => stream.resume());
  };
}
