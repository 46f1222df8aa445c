// The CRD accepts CIDRs that Kubernetes' strict IP validation (KEP-4858) rejects in a Service or a
// NetworkPolicy. A stricter CRD would reject existing manifests, so the operator rewrites them.
import { Address4, Address6 } from 'ip-address';
import type { AtomicClusterSpec } from '../api/cluster/cluster-spec.ts';

/** The older form of `loadBalancerSourceRanges`, which Kubernetes validates in the same way. */
const RANGES_ANNOTATION = 'service.beta.kubernetes.io/load-balancer-source-ranges';
const LEADING_ZEROS = /\b0+(?=[\da-f])/gi;
const IPV4_MAPPED = new Address6('::ffff:0:0/96');

/**
 * Returns the canonical form of the range that Kubernetes reads from `text` without strict
 * validation, such as 10.0.0.0/24 for 010.0.0.5/24. Returns any other text unchanged.
 */
export function canonicalCidr(text: string): string {
  if (!text.includes('/')) return text;
  const cidr = text.replaceAll(LEADING_ZEROS, '');
  if (Address4.isValid(cidr)) return networkText(new Address4(cidr));
  if (!Address6.isValid(cidr)) return text;
  const range = new Address6(cidr);
  if (!range.isInSubnet(IPV4_MAPPED)) return networkText(range);
  const prefixLength = range.subnetMask - IPV4_MAPPED.subnetMask;
  return `${range.startAddress().to4().correctForm()}/${prefixLength}`;
}

function networkText(range: Address4 | Address6): string {
  return `${range.startAddress().correctForm()}/${range.subnetMask}`;
}

/** Returns the spec with canonical CIDRs, and a warning that lists those that differ, if any. */
export function withCanonicalRanges(original: AtomicClusterSpec): {
  readonly spec: AtomicClusterSpec;
  readonly warning: string | undefined;
} {
  const changes = new Set<string>();
  const rewriteIn = (field: string) => (text: string) => {
    const canonical = canonicalCidr(text);
    if (canonical !== text) changes.add(`${text} as ${canonical} (spec.${field})`);
    return canonical;
  };
  const spec = {
    ...original,
    networkPolicy: rewrittenPolicy(original.networkPolicy, rewriteIn('networkPolicy')),
    service: rewrittenService(original.service, rewriteIn('service')),
  };
  if (changes.size === 0) return { spec, warning: undefined };
  const remedy = 'write that in the spec, or use /32 (IPv6: /128) if you mean a single address';
  return { spec, warning: `the operator applies ${[...changes].join(', ')}: ${remedy}` };
}

function rewrittenPolicy(
  original: AtomicClusterSpec['networkPolicy'],
  rewrite: (cidr: string) => string,
): AtomicClusterSpec['networkPolicy'] {
  const policy = structuredClone(original);
  const { allowedSources = [], metricsSources = [] } = policy;
  for (const { ipBlock } of [...allowedSources, ...metricsSources]) {
    if (ipBlock === undefined) continue;
    ipBlock.cidr = rewrite(ipBlock.cidr);
    ipBlock.except &&= ipBlock.except.map(rewrite);
  }
  return policy;
}

function rewrittenService(
  original: AtomicClusterSpec['service'],
  rewrite: (cidr: string) => string,
): AtomicClusterSpec['service'] {
  const service = structuredClone(original);
  const { annotations = {} } = service;
  service.loadBalancerSourceRanges &&= service.loadBalancerSourceRanges.map(rewrite);
  const list = annotations[RANGES_ANNOTATION];
  if (list !== undefined) annotations[RANGES_ANNOTATION] = list.replaceAll(/[^\s,]+/g, rewrite);
  return service;
}
