// `buf breaking` checks the rest of the protocol. Its exceptions cannot be narrower than a file.
import { fromBinary } from '@bufbuild/protobuf';
import { FileDescriptorSetSchema } from '@bufbuild/protobuf/wkt';
import { expect, it } from '@jest/globals';
import { readFileSync } from 'node:fs';
import * as api from '../../../../../proto/gen/atomic/v1/atomic.ts';
import { fixturesOf } from '../../../../support/releases/fixtures.ts';
import { OLDEST_PEER } from '../../../../support/releases/releases.ts';

it(`keeps the methods of version ${OLDEST_PEER.version}, except SessionBatch`, () => {
  const baseline = readFileSync(fixturesOf(OLDEST_PEER.version).proto);
  const released = fromBinary(FileDescriptorSetSchema, baseline)
    .file.filter(({ name }) => name === 'atomic/v1/atomic.proto')
    .flatMap((file) => file.service)
    .flatMap(({ name, method }) => method.map((one) => `/atomic.v1.${name}/${one.name}`));
  const methods = { ...api.AtomicServiceService, ...api.MaintenanceServiceService };
  const current = new Set<string>(Object.values(methods).map(({ path }) => path));
  expect(released.filter((path) => !current.has(path))).toEqual([
    '/atomic.v1.AtomicService/SessionBatch',
  ]);
});
