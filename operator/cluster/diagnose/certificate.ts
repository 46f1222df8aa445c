// Turns the result of the last certificate check into a problem.
import type { ClusterProblemKind } from '../../api/conditions/problem-kinds.ts';
import type { Observed } from '../../observation/observed.ts';
import { lacksUsableCertificate, type CertificateView } from '../../observation/pods/pod-tls.ts';
import { sinceSpecChangeMs } from '../../observation/progress.ts';
import { explained, finding, isInactive, type Finding } from './finding.ts';

/** How long a Secret may be missing after a change of the spec, while cert-manager issues it. */
const SECRET_WAIT_MS = 60_000;

const KINDS: Readonly<Record<CertificateView['reason'], ClusterProblemKind | undefined>> = {
  CertificateActive: undefined,
  CertificateExpiring: 'CertificateExpiring',
  ClientsMayReject: 'ClientsMayReject',
  PublicCertificateInvalid: 'PublicCertificateInvalid',
  CertificateExpired: 'CertificateExpired',
  SecretMissing: 'CertificateMissing',
  CertificateInvalid: 'CertificateInvalid',
  AwaitingTrust: 'AwaitingTrust',
  Switching: 'CertificateNotLoaded',
  Renewing: 'CertificateNotLoaded',
};

export function certificate(observed: Observed): readonly Finding[] {
  const { spec, certificate: view } = observed;
  if (spec.tls === undefined) return [];
  if (view === undefined) {
    const message = 'the certificate has not been checked yet';
    return [explained('CertificateMissing', message, { isEarly: true })];
  }
  const { reason, message, isChanging } = view;
  const kind = KINDS[reason] ?? (isChanging === true ? 'AuthorityChanging' : undefined);
  if (kind === undefined) return [];
  if (kind === 'CertificateNotLoaded' || kind === 'PublicCertificateInvalid')
    return [finding(kind, message)];
  const isUnusable = kind === 'CertificateMissing' || kind === 'CertificateInvalid';
  const isEarly = isUnusable && (!preventsRejoining(observed) || awaitsCertificate(observed));
  return [explained(kind, message, { isEarly })];
}

/** Returns whether a restarted pod could not rejoin with the certificate in the Secret. */
export function preventsRejoining(observed: Observed): boolean {
  const { status, certificate: view } = observed;
  if (!lacksUsableCertificate(observed) || isInactive(observed)) return false;
  // A new cluster waits for its Secret.
  if (view?.reason === 'SecretMissing') return status.lineage !== undefined;
  return view?.reason === 'CertificateInvalid' || view?.reason === 'AwaitingTrust';
}

/**
 * Returns whether pods cannot rejoin for a cause that ends by itself: the members come to trust a
 * new CA, and the operator replaces a Secret that it has issued.
 */
export function awaitsCertificate(observed: Observed): boolean {
  if (!preventsRejoining(observed)) return false;
  const { reason } = observed.certificate ?? {};
  if (reason !== 'SecretMissing') return reason === 'AwaitingTrust';
  return !observed.spec.tls?.secretName || sinceSpecChangeMs(observed) < SECRET_WAIT_MS;
}
