import { setImmediate as nextTurn } from 'node:timers/promises';
import {
  status,
  type MethodDefinition,
  type Server,
  type ServerDuplexStream,
  type UntypedHandleCall,
} from '@grpc/grpc-js';
import { FILE_DESCRIPTORS } from '../../../proto/gen/descriptors.ts';
import { messageOf } from '../../../common/model/error.ts';
import { fail } from '../../raft/index.ts';
import type { GrpcPort } from './listener/grpc-port.ts';

type ProtoFile = keyof typeof FILE_DESCRIPTORS;
type ReflectionStream = ServerDuplexStream<unknown, unknown>;
type ReflectionOptions = { readonly allServices: boolean };
type Method = MethodDefinition<unknown, unknown>;
type Implementation = { readonly method: Method; readonly handler: UntypedHandleCall };
/** By path. */
type Implementations = ReadonlyMap<string, Implementation>;

const METHOD = 'ServerReflectionInfo';
const PATHS = ['v1', 'v1alpha'].map(
  (version) => `/grpc.reflection.${version}.ServerReflection/${METHOD}`,
);

const PUBLIC_SERVICES = ['atomic.v1.AtomicService', 'grpc.health.v1.Health'];
const PUBLIC_FILES: readonly ProtoFile[] = [
  'atomic/v1/atomic.proto',
  'google/protobuf/duration.proto',
  'health/v1/health.proto',
];

/**
 * Registers gRPC server reflection, which lets tools such as grpcurl call the counter and health
 * services without their .proto files. With `allServices`, it also describes the administration
 * services and braft's service. The first call loads the library, which takes several MiB.
 */
export function addReflection(port: GrpcPort, options: ReflectionOptions): void {
  let loading: Promise<Implementations> | undefined;
  const load = (): Promise<Implementations> => (loading ??= loadImplementations(options));
  for (const path of PATHS) addLazyMethod(port, path, load);
}

function addLazyMethod(port: GrpcPort, path: string, load: () => Promise<Implementations>): void {
  let implementation: Implementation | undefined;
  // A stream decodes no request until its handler listens, so only loaded code needs the codecs.
  const loaded = (): Implementation =>
    implementation ?? fail(`@grpc/reflection has not provided ${path}`);
  const method: Method = {
    path,
    requestStream: true,
    responseStream: true,
    requestSerialize: (request) => loaded().method.requestSerialize(request),
    requestDeserialize: (bytes) => loaded().method.requestDeserialize(bytes),
    responseSerialize: (response) => loaded().method.responseSerialize(response),
    responseDeserialize: (bytes) => loaded().method.responseDeserialize(bytes),
  };
  const serve = async (stream: ReflectionStream): Promise<void> => {
    implementation = (await load()).get(path);
    Reflect.apply(loaded().handler, undefined, [stream]);
    applyBackpressure(stream);
  };
  const handle = (stream: ReflectionStream): void => {
    serve(stream).catch((error: unknown) => {
      const details = `cannot load reflection: ${messageOf(error)}`;
      stream.emit('error', { code: status.INTERNAL, details });
    });
  };
  port.addService({ [METHOD]: method }, { [METHOD]: handle });
}

/** Its three steps together take 300 ms on a slow processor, so they run in separate turns. */
async function loadImplementations({ allServices }: ReflectionOptions): Promise<Implementations> {
  const { ReflectionService } = await import('@grpc/reflection');
  await nextTurn();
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
    allServices ? {} : { services: PUBLIC_SERVICES },
  );
  await nextTurn();
  const implementations = new Map<string, Implementation>();
  const addService: Server['addService'] = ({ [METHOD]: method }, { [METHOD]: handler }) => {
    if (method === undefined || handler === undefined) return;
    implementations.set(method.path, { method, handler });
  };
  reflection.addToServer({ addService });
  return implementations;
}

/** Stops reading requests while the caller is not reading the responses, to bound memory. */
function applyBackpressure(stream: ReflectionStream): void {
  stream.on('data', () => {
    if (stream.writableNeedDrain) stream.pause();
  });
  stream.on('drain', () => stream.resume());
}
