import { atomicClusterSpecSchema } from '../api/cluster/cluster-spec.ts';
import { issuedAuthoritySecretName, type ClusterName } from '../api/names.ts';
import type { TlsSpec } from '../api/cluster/tls.ts';
import type { Writing } from '../cluster/objects/write-attempts.ts';
import type { Outcome, Plan } from '../cluster/plan/action.ts';
import { isRestart } from '../cluster/plan/new-pods.ts';
import type { Observed } from '../observation/observed.ts';
import { isMounted, type CertificateView } from '../observation/pods/pod-tls.ts';
import type { SecretObject } from '../resources/secret-content.ts';
import { memberCertificateName, memberSecretName } from '../resources/tls.ts';
import { isOwnSecret, secretDependencies } from '../users/owned-secret.ts';
import { renewalOf } from '../users/renewal.ts';
import type { SecretMemory } from '../users/secret-memory.ts';
import type { ClientTrust } from '../users/user-secret.ts';
import { CertificateIssuer } from './certificate-issuer.ts';
import { ClusterCertificate } from './cluster-certificate.ts';

const CONFIRM_REQUEUE_MS = 1_000;

export type CertificateResult = {
  readonly view: CertificateView | undefined;
  readonly authority: ClientTrust;
  /** True if a Secret that the issuer needs has another owner. */
  readonly isForeign: boolean;
};

/** Issues the member certificate of one cluster if the spec names none, loads it and checks it. */
export class Certificates {
  readonly #issuer = new CertificateIssuer();
  readonly #certificate: ClusterCertificate;
  readonly #memory: SecretMemory;
  /** The TLS settings with which the operator calls the members. */
  readonly tls;

  constructor(cluster: ClusterName, memory: SecretMemory) {
    this.#memory = memory;
    this.#certificate = new ClusterCertificate(cluster);
    this.tls = { identity: this.#certificate, serverNames: memberCertificateName(cluster) };
  }

  /** Makes the next `reconcile` read the Secret again. */
  invalidate(): void {
    this.#certificate.invalidate();
  }

  /** `tls` is undefined for plaintext. `usersBundle` has the CAs that every user's Secret has, in PEM. */
  async reconcile(
    tls: TlsSpec | undefined,
    usersBundle: string,
    run: Writing,
  ): Promise<CertificateResult> {
    const { api, clock, objects, owner, attempts, replicas } = run;
    const certificate = this.#certificate;
    const { name, deletionTimestamp } = objects.cluster.metadata;
    const { paused } = atomicClusterSpecSchema.parse(objects.cluster.spec ?? {});
    const isIssued =
      tls !== undefined && tls.secretName === undefined && deletionTimestamp === undefined;
    const issuing = `Secret ${issuedAuthoritySecretName(name)}`;
    if (isIssued && !paused) {
      const goal = { tls, objects, usersBundle, renewal: renewalOf(objects.cluster, 'ca') };
      const deps = secretDependencies(objects, { api, owner, memory: this.#memory });
      await attempts.write(issuing, async () => {
        if (await this.#issuer.reconcile(goal, clock.now(), deps)) certificate.invalidate();
      });
    }
    if (tls !== undefined) await this.#read(tls, isIssued, run);
    await certificate.compare(objects.pods, replicas);
    const { view } = certificate;
    return {
      view: view && isIssued ? this.#issuer.explain(view, paused) : view,
      authority: tls ? this.#authority(isIssued, run) : { pem: '', isComplete: false },
      isForeign: attempts.failures.get(issuing)?.reason === 'ForeignObject',
    };
  }

  /** An issued bundle loses a valid CA only after a leak, and a restarted application would keep that CA. */
  #authority(isIssued: boolean, { objects }: Writing): ClientTrust {
    const issued = isIssued ? this.#certificate.ownAuthority(objects.pods) : undefined;
    return issued ?? this.#certificate.authority;
  }

  async #read(tls: TlsSpec, isIssued: boolean, run: Writing): Promise<void> {
    const { api, clock, objects, owner, attempts } = run;
    const name = memberSecretName(owner.name, tls);
    // Another owner's certificate must reach neither the pod template nor the users.
    const accepts = (secret: SecretObject): boolean =>
      !isIssued ||
      isMounted(name, objects.pods) ||
      isOwnSecret(secret, secretDependencies(objects, { api, owner, memory: this.#memory }));
    await attempts.write(`Secret ${name}`, () =>
      this.#certificate.read(api, name, clock.now(), accepts),
    );
    await this.#certificate.readPublic(api, tls.publicSecretName);
  }

  /** Postpones the restart of a pod until the certificate's Secret has just been read. */
  confirm(next: Plan, { spec }: Observed): Outcome {
    const mayAct = spec.tls === undefined || !isRestart(next.action) || this.#certificate.confirm();
    return mayAct ? next : { ...next, isPostponed: true, requeueAfterMs: CONFIRM_REQUEUE_MS };
  }
}
