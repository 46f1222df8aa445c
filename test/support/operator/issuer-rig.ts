import { X509Certificate } from 'node:crypto';
import { jest } from '@jest/globals';
import { tlsSchema } from '../../../operator/api/cluster/tls.ts';
import { CertificateIssuer } from '../../../operator/certificates/certificate-issuer.ts';
import { ApiError } from '../../../operator/controller/api-error.ts';
import type { PodObject } from '../../../operator/observation/kubernetes-objects.ts';
import { SECRETS } from '../../../operator/resources/resource-types.ts';
import { tlsPartsIn, type SecretObject } from '../../../operator/resources/secret-content.ts';
import type { Renewal } from '../../../operator/users/renewal.ts';
import { SecretMemory } from '../../../operator/users/secret-memory.ts';
import { certificateTexts, type TlsParts } from '../../../common/security/tls-identity.ts';
import { FakeClock } from '../kubernetes/fake-clock.ts';
import { containerStatus } from '../kubernetes/fixtures.ts';
import { FakeKubernetes } from './fake-kubernetes.ts';

export const ISSUED = 'c-issued-tls';
export const AUTHORITIES = 'c-issued-ca';
export const DAY_MS = 86_400_000;

const CLUSTER = { namespace: 'demo', name: 'c' };
const OWNER = {
  apiVersion: 'atomicraft.dev/v1alpha1',
  kind: 'AtomicCluster',
  name: 'c',
  uid: 'uid',
  controller: true,
};

/** The real issuer for the cluster `c`, with members and users that lag one step behind it. It mocks `Date.now`. */
export class IssuerRig {
  readonly kubernetes = new FakeKubernetes(new FakeClock());
  issuer = new CertificateIssuer();
  memory = new SecretMemory();
  renewal: Renewal = {};
  tls: object = {};
  /** The Secret that each member mounts. */
  mounts = [ISSUED, ISSUED, ISSUED];
  isRunning = true;
  /** The CAs in the users' Secrets, and whether the operator can write those. */
  usersBundle = '';
  canWriteUsers = true;
  nowMs = Date.now();

  constructor() {
    jest.spyOn(Date, 'now').mockImplementation(() => this.nowMs);
  }

  /** Reconciles once after some time. A failed request restarts the operator. */
  async step(afterMs: number): Promise<void> {
    this.nowMs += afterMs;
    // No server runs before its Secret has first been issued.
    const isNew = this.kubernetes.api.writes.every(({ key }) => key?.name !== ISSUED);
    const tls = tlsSchema.unwrap().parse(this.tls);
    const objects = {
      statefulSet: undefined,
      pods: this.mounts.map((name) =>
        this.#pod(name, this.isRunning && !(isNew && name === ISSUED)),
      ),
    };
    const deps = {
      api: this.kubernetes.api,
      owner: OWNER,
      cluster: CLUSTER,
      claims: [],
      commonMetadata: undefined,
      memory: this.memory,
    };
    try {
      await this.issuer.reconcile(
        { tls, objects, usersBundle: this.usersBundle, renewal: this.renewal },
        this.nowMs,
        deps,
      );
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      this.issuer = new CertificateIssuer();
      this.memory = new SecretMemory();
    }
    if (this.canWriteUsers) this.usersBundle = this.parts().ca || this.usersBundle;
  }

  /**
   * Reconciles repeatedly, and returns the members' certificates in order.
   *
   * @throws Error if a call could fail between those who have one version of the Secrets and the next.
   */
  async run(steps: number, stepMs: number): Promise<readonly X509Certificate[]> {
    const seen = new Set<string>();
    for (let step = 0; step < steps; step++) {
      const before = this.mounts.map((name) => this.parts(name));
      const { usersBundle } = this;
      await this.step(stepMs);
      const all = [...before, this.parts()].filter(({ cert }) => cert !== '');
      const bundles = [
        ...all.map(({ ca }) => ca),
        ...(this.canWriteUsers && usersBundle !== '' ? [usersBundle] : []),
      ];
      const certs = [...new Set(all.map(({ cert }) => cert))];
      const trustsAll = (bundle: string): boolean => certs.every((one) => this.trusts(bundle, one));
      if (![...new Set(bundles)].every(trustsAll)) {
        throw new Error(`a certificate is not trusted in step ${step}`);
      }
      if (this.parts().cert !== '') seen.add(this.parts().cert);
    }
    return [...seen].map((cert) => new X509Certificate(cert));
  }

  trusts(bundle: string, cert: string): boolean {
    const leaf = new X509Certificate(cert);
    const isValid = ({ validFromDate, validToDate }: X509Certificate): boolean =>
      validFromDate.getTime() <= this.nowMs && this.nowMs < validToDate.getTime();
    const issuer = authoritiesIn(bundle).find((one) => leaf.checkIssued(one));
    return (
      issuer !== undefined && leaf.verify(issuer.publicKey) && isValid(leaf) && isValid(issuer)
    );
  }

  parts(name = ISSUED): TlsParts {
    return tlsPartsIn(this.kubernetes.api.peek<SecretObject>(SECRETS, { ...CLUSTER, name }));
  }

  /** Creates or changes a Secret as a person would. */
  put(name: string, values: Readonly<Record<string, string>>): void {
    const key = { ...CLUSTER, name };
    const live = this.kubernetes.api.peek<SecretObject>(SECRETS, key);
    const data = Object.fromEntries(Object.entries(values).map(([at, text]) => [at, btoa(text)]));
    const secret: SecretObject = { metadata: key, ...live, data: { ...live?.data, ...data } };
    this.kubernetes.api.put(SECRETS, secret, 'user');
  }

  remove(name: string): void {
    this.kubernetes.api.remove(SECRETS, { ...CLUSTER, name });
  }

  /** Returns what the issuer adds to the message about the certificate. */
  note(isPaused = false): string {
    return this.issuer.explain({ reason: 'CertificateActive', message: '' }, isPaused).message;
  }

  #pod(secretName: string, isRunning: boolean): PodObject {
    const state = isRunning ? { running: {} } : {};
    return {
      metadata: CLUSTER,
      spec: { containers: [], volumes: [{ name: 'tls', secret: { secretName } }] },
      status: { containerStatuses: [containerStatus('server', { state })] },
    };
  }
}

export function authoritiesIn(bundle: string): readonly X509Certificate[] {
  return certificateTexts(bundle).map((text) => new X509Certificate(text));
}
