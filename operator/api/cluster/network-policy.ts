import { z } from 'zod';

const SOURCES_MAX = 32;

const labelKey = z.string().min(1).max(317);
const labelValue = z
  .string()
  .max(63)
  .regex(/^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$/);

const requirementSchema = z
  .object({
    key: labelKey.meta({ description: 'Name of the label.' }),
    operator: z
      .enum(['In', 'NotIn', 'Exists', 'DoesNotExist'])
      .meta({ description: 'Relation of the label to the values.' }),
    values: z
      .array(labelValue)
      .max(64)
      .optional()
      .meta({ description: 'Values for In and NotIn.' }),
  })
  .meta({
    'x-kubernetes-validations': [
      {
        rule: "(self.operator in ['In', 'NotIn']) == (has(self.values) && size(self.values) > 0)",
        message: 'In and NotIn require values; Exists and DoesNotExist take none',
      },
    ],
  });

const labelSelector = (description: string) =>
  z
    .object({
      matchLabels: z
        .record(z.string(), labelValue)
        .optional()
        .meta({ description: 'Labels that must have these values.' }),
      matchExpressions: z
        .array(requirementSchema)
        .max(16)
        .optional()
        .meta({ description: 'Requirements that must all be met.' }),
    })
    .optional()
    .meta({ description });

const cidr = z.string().max(43).meta({ format: 'cidr' });

/** Schema of a NetworkPolicyPeer of `networking.k8s.io/v1`. */
const peerSchema = z
  .object({
    podSelector: labelSelector("Pods, in the cluster's namespace unless namespaceSelector is set."),
    namespaceSelector: labelSelector('Namespaces.'),
    ipBlock: z
      .object({
        cidr: cidr.meta({ description: 'Address range, such as 10.1.0.0/16.' }),
        except: z
          .array(cidr)
          .max(32)
          .optional()
          .meta({ description: 'Ranges within cidr that are not allowed.' }),
      })
      .optional()
      .meta({ description: 'IP addresses.' }),
  })
  .meta({
    title: 'NetworkPolicyPeer',
    'x-kubernetes-validations': [
      {
        rule: 'has(self.ipBlock) != (has(self.podSelector) || has(self.namespaceSelector))',
        message: 'a source needs either ipBlock, or podSelector, namespaceSelector or both',
      },
    ],
  });

const sources = (description: string) =>
  z
    .array(peerSchema)
    .max(SOURCES_MAX)
    .optional()
    .meta({ description, 'x-kubernetes-list-type': 'atomic' });

/** Schema of `spec.networkPolicy`. */
export const networkPolicySchema = z
  .object({
    enabled: z
      .boolean()
      .optional()
      .meta({
        description:
          'Whether to create a NetworkPolicy. If unset, one is created only if allowedSources is ' +
          'set. If true without allowedSources, the policy admits every source to the gRPC, HTTP ' +
          'and Redis ports, even in a namespace that denies all ingress. That policy stays until ' +
          'you set false or allowedSources.',
      }),
    allowedSources: sources(
      'Sources that may connect to the gRPC, HTTP and Redis ports, as in `from` of a ' +
        'NetworkPolicy. The policy also admits the members, the operator, its Jobs and ' +
        '`helm test`; an empty list admits only those.',
    ),
    metricsSources: sources(
      'Further sources, such as Prometheus, that may connect only to the HTTP port (metrics and ' +
        'status page). Requires allowedSources.',
    ),
  })
  .meta({
    description: 'NetworkPolicy of the pods.',
    'x-kubernetes-validations': [
      {
        rule: '!has(self.enabled) || self.enabled || !has(self.allowedSources)',
        message:
          'allowedSources has no effect without a NetworkPolicy: remove it, or remove enabled: false',
      },
      {
        rule: 'has(self.allowedSources) || !has(self.metricsSources)',
        message: 'metricsSources has no effect unless allowedSources is set: set it, if only to []',
      },
    ],
  });

/** Returns whether the operator writes a NetworkPolicy for a cluster with these settings. */
export function hasNetworkPolicy(settings: z.infer<typeof networkPolicySchema>): boolean {
  return settings.enabled ?? settings.allowedSources !== undefined;
}

/** The remedy for a cluster without a NetworkPolicy whose pods cannot be reached. */
export const INGRESS_REMEDY =
  'if the namespace denies ingress by default, set spec.networkPolicy.allowedSources';
