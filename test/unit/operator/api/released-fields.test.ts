// test/cluster/cluster-definition.test.ts gives the objects of each release to a real API server.
import { expect, it } from '@jest/globals';
import { crdFields, isInternal } from '../../../support/releases/crd-fields.ts';
import { fixturesOf, linesOf, releasedVersions } from '../../../support/releases/fixtures.ts';

/** Later releases list only stable fields, so a field cannot become internal after their release. */
const LIST_INTERNAL_FIELDS = ['0.6.0'];

/** The one break, whose upgrade step is in the changelog of 0.7.0. */
const REMOVED_DEFAULT = 'v1alpha1 AtomicCluster.spec.networkPolicy.enabled defaults to true';

it.each(releasedVersions())(
  'keeps the stable fields, defaults and enum values of version %s',
  (version) => {
    const current = new Set(crdFields());
    const released = linesOf(fixturesOf(version).crdFields).filter(
      (line) =>
        line !== REMOVED_DEFAULT && !(LIST_INTERNAL_FIELDS.includes(version) && isInternal(line)),
    );
    expect(released.filter((line) => !current.has(line))).toEqual([]);
  },
);
