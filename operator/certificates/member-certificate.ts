import { X509Certificate } from 'node:crypto';
import { namesIn } from '../../common/security/name-rule.ts';
import { REPLICAS_MAX } from '../api/cluster/voters.ts';
import { leaderServiceName, memberServiceName, type ClusterName } from '../api/names.ts';
import { memberCertificateName } from '../resources/tls.ts';
import type { Authority } from './authorities.ts';
import { needsRenewal, validityOf } from './validity.ts';
import { createLeaf, type Pem } from './x509.ts';

/** The rest leaves time to repair an operator that is down or paused. */
const RENEWAL_SHARE = 1 / 2;

/** The certificate that the members of a cluster should have. */
export type MemberGoal = ClusterName & {
  readonly additionalNames: readonly string[];
  readonly lifetimeMs: number;
};

/** Returns `present` if it meets the goal and is not due for renewal, and otherwise a new certificate. */
export async function memberCertificate(
  goal: MemberGoal,
  signer: Authority,
  present: Pem | undefined,
  nowMs: number,
): Promise<Pem> {
  const names = namesOf(goal);
  if (present !== undefined) {
    const certificate = new X509Certificate(present.cert);
    const renewal = { share: RENEWAL_SHARE, lifetimeMsMax: goal.lifetimeMs };
    const isCurrent =
      certificate.verify(signer.certificate.publicKey) &&
      namesIn(certificate.subjectAltName).join() === names.join() &&
      !needsRenewal(certificate, renewal, nowMs);
    if (isCurrent) return present;
  }
  const subject = `O=${goal.namespace}, CN=${goal.name}`;
  const usages = ['serverAuth', 'clientAuth'] as const;
  return createLeaf({ subject, names, usages, ...validityOf(goal.lifetimeMs, nowMs) }, signer);
}

/** Covers every possible member, so that scaling needs no new certificate. */
function namesOf(goal: MemberGoal): readonly string[] {
  const { namespace, name, additionalNames } = goal;
  const services = [name, leaderServiceName(name)];
  const suffixes = ['', `.${namespace}`, `.${namespace}.svc`, `.${namespace}.svc.cluster.local`];
  const names = [
    memberCertificateName(goal),
    ...services.flatMap((service) => suffixes.map((suffix) => service + suffix)),
    ...Array.from(
      { length: REPLICAS_MAX },
      (_, at) => `${memberServiceName(name, at)}.${namespace}.svc`,
    ),
    ...additionalNames,
  ];
  return [...new Set(names)];
}
