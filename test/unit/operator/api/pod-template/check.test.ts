import { describe, expect, it } from '@jest/globals';
import { atomicClusterSpecSchema } from '../../../../../operator/api/cluster/cluster-spec.ts';
import { overrideRejection } from '../../../../../operator/api/cluster/pod-template/check.ts';
import { TUNING_FLAGS } from '../../../../../operator/api/cluster/pod-template/limits.ts';
import { kebabCase } from '../../../../../server/config/command-line.ts';
import { serverFlagsSchema } from '../../../../../server/config/server-flags.ts';
import {
  ALLOWED_OVERRIDES,
  REJECTED_AT_ADMISSION,
  REJECTED_BY_OPERATOR,
  REPEATED_SETTINGS,
  requiredNodes,
  UNKNOWN_FIELDS,
} from '../../../../support/operator/overrides.ts';

const rejection = (spec: object) => overrideRejection(atomicClusterSpecSchema.parse(spec));

describe('the check of overrides', () => {
  it.each([{}, ALLOWED_OVERRIDES])('accepts allowed overrides (%#)', (spec) => {
    expect(rejection(spec)).toBeUndefined();
  });

  it.each([...REJECTED_AT_ADMISSION, ...REJECTED_BY_OPERATOR, ...UNKNOWN_FIELDS])(
    'names %s in %j',
    (field, spec) => {
      expect(rejection(spec)).toContain(field);
    },
  );

  it('does not take a field named __proto__ for the prototype of an object', () => {
    const mount: unknown = JSON.parse(
      '{"name":"data","mountPath":"/a","__proto__":{"readOnly":true}}',
    );
    const containers = [{ name: 'other', image: 'example:1', volumeMounts: [mount] }];
    expect(rejection({ podTemplate: { spec: { containers } } })).toContain('volumeMounts[0]');
  });

  it.each(['containers', 'initContainers'])(
    'leaves port 6379 to %s only if resp is disabled',
    (list) => {
      const cache = { name: 'cache', image: 'example:1', ports: [{ containerPort: 6379 }] };
      const podTemplate = { spec: { [list]: [cache] } };
      expect(rejection({ podTemplate, resp: { enabled: false } })).toBeUndefined();
      expect(rejection({ podTemplate })).toContain(
        `spec.podTemplate.spec.${list}[0].ports[0].containerPort: the server's ports are reserved`,
      );
    },
  );

  it.each(REPEATED_SETTINGS)('names both paths of %s', (inPod, inTemplate, spec) => {
    expect(rejection(spec)).toContain(`spec.pod.${inPod} and spec.podTemplate.spec.${inTemplate}`);
  });

  it('accepts settings in both places that add up', () => {
    const preferred = { nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [] } };
    const pod = {
      resources: { requests: { memory: '1Gi' }, limits: { cpu: '1' } },
      nodeSelector: { pool: 'db' },
      affinity: requiredNodes('pool'),
    };
    const server = { name: 'server', resources: { limits: { memory: '2Gi', cpu: 1 } } };
    const sidecar = { name: 'other', image: 'example:1', resources: pod.resources };
    const nodeSelector = { pool: 'db', arch: 'amd64' };
    const spec = { containers: [sidecar, server], nodeSelector, affinity: preferred };
    expect(rejection({ pod, podTemplate: { spec } })).toBeUndefined();
  });

  it.each<[string, string, string | number, boolean]>([
    ['memory', '1Gi', '1024Mi', true],
    ['cpu', '500m', 0.5, true],
    ['cpu', '500m', '501m', false],
    ['cpu', '1', 'one', false],
  ])('accepts %s of %s and %s in both places: %s', (name, inPod, inTemplate, isAccepted) => {
    const pod = { resources: { limits: { [name]: inPod } } };
    const containers = [{ name: 'server', resources: { limits: { [name]: inTemplate } } }];
    const message = rejection({ pod, podTemplate: { spec: { containers } } });
    expect(message === undefined).toBe(isAccepted);
  });

  it('limits the length of its message', () => {
    const fields = Array.from({ length: 50 }, (_, at) => [`${at}${'x'.repeat(500)}`, 1] as const);
    const message = rejection({ podTemplate: { spec: Object.fromEntries(fields) } });
    expect(message).toMatch(/^.{1,1000} \(and 47 more\)$/);
  });

  it('allows only flags that the server has', () => {
    const flags = Object.keys(serverFlagsSchema.shape).map(kebabCase);
    expect(flags).toEqual(expect.arrayContaining(TUNING_FLAGS));
  });
});
