// The type checker runs these checks: it fails if a line after `@ts-expect-error` compiles.
import { describe, expect, it } from '@jest/globals';
import type { MergePatch } from '../../../../operator/controller/merge-patch.ts';
import type { StatefulSetObject } from '../../../../operator/observation/kubernetes-objects.ts';
import type { networkPolicy } from '../../../../operator/resources/protection.ts';
import type { statefulSet } from '../../../../operator/resources/stateful-set.ts';

describe('the type checker', () => {
  it('rejects a wrong name or value in the StatefulSet', () => {
    const spec: ReturnType<typeof statefulSet>['spec'] = { selector: {}, template: {} };
    const specs: (typeof spec)[] = [
      { ...spec, podManagementPolicy: 'Parallel' },
      // @ts-expect-error The name is misspelled.
      { ...spec, podManagmentPolicy: 42 },
      // @ts-expect-error The value is not a string.
      { ...spec, podManagementPolicy: 42 },
    ];
    expect(specs).toHaveLength(3);
  });

  it('requires the JSON name of a field that the library renames', () => {
    const specs: ReturnType<typeof networkPolicy>['spec'][] = [
      { ingress: [{ from: [] }] },
      // @ts-expect-error The API server would ignore this field, and the rule would admit everyone.
      { ingress: [{ _from: [] }] },
    ];
    expect(specs).toHaveLength(2);
  });

  it('rejects a wrong name in a merge patch', () => {
    const patches: MergePatch<StatefulSetObject>[] = [
      { metadata: { labels: { removed: null } }, spec: { replicas: 3 } },
      // @ts-expect-error The name is misspelled.
      { spec: { replica: 3 } },
    ];
    expect(patches).toHaveLength(2);
  });
});
