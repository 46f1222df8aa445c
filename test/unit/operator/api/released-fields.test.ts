// test/cluster/cluster-definition.test.ts gives the objects of each release to a real API server.
import { expect, it } from '@jest/globals';
import { crdFields } from '../../../support/releases/crd-fields.ts';
import { fixturesOf, linesOf } from '../../../support/releases/fixtures.ts';
import { PEER_RELEASES } from '../../../support/releases/releases.ts';

it.each(PEER_RELEASES)(
  'keeps the stable fields, defaults and enum values of version $version',
  ({ version }) => {
    const current = new Set(crdFields());
    const released = linesOf(fixturesOf(version).crdFields);
    expect(released.filter((line) => !current.has(line))).toEqual([]);
  },
);
