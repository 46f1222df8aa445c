import { execFileSync } from 'node:child_process';
import { createFileRegistry, fromBinary, type DescMethod } from '@bufbuild/protobuf';
import { FileDescriptorSetSchema } from '@bufbuild/protobuf/wkt';

const PROTO_FOLDERS = [
  'proto',
  'node_modules/grpc-health-check/proto',
  'node_modules/@grpc/reflection/build/proto/grpc',
];

/** Compiles the .proto files and returns every method that a server offers. */
export function describedMethods(): readonly DescMethod[] {
  return PROTO_FOLDERS.flatMap((folder) => {
    const args = ['build', folder, '--as-file-descriptor-set', '--output', '-'];
    const set = fromBinary(FileDescriptorSetSchema, execFileSync('node_modules/.bin/buf', args));
    return [...createFileRegistry(set)].flatMap((type) => {
      return type.kind === 'service' ? type.methods : [];
    });
  });
}

/** Returns the HTTP/2 path of a method. */
export function pathOf({ parent, name }: DescMethod): string {
  return `/${parent.typeName}/${name}`;
}
