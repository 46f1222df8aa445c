import { messageOf } from '../../common/model/error.ts';
import { expiryMs, firstToExpire } from '../../common/security/certificate-expiry.ts';
import { faultOf, strictFaults } from '../../common/security/certificate-faults.ts';
import { namesIn, type NameRule } from '../../common/security/name-rule.ts';
import {
  identityOf,
  publicTlsFromFolder,
  tlsFromFolder,
  validateCertificate,
  type TlsIdentity,
  type TlsSource,
} from '../../common/security/tls-identity.ts';
import type { Clock } from '../raft/clock/clock.ts';
import type { Logger } from '../raft/index.ts';

const RELOAD_INTERVAL_MS = 1_000;
/** The time in which the kubelets update a Secret in all pods. */
const PROPAGATION_MS = 120_000;
const REJECTED =
  'cannot reload the TLS certificate; the previous one remains active, so fix the files before a restart';
const PUBLIC_REJECTED =
  'cannot load the public certificate; clients get the previous one, or that of the members';

export type CertificatesOptions = {
  readonly folder: string;
  /** Has `tls.crt` and `tls.key` of the certificate that only clients see. */
  readonly publicFolder?: string | undefined;
  /** The names that other servers trust, and how error messages refer to that setting. */
  readonly peers: { readonly rule: NameRule; readonly setting: string };
  readonly clock: Pick<Clock, 'now' | 'after'>;
  readonly logger: Logger;
};

/** A server's active certificates. Changed files replace them only after they pass the checks. */
export class ServerCertificates implements TlsSource, Disposable {
  readonly #options: CertificatesOptions;
  readonly #files: TlsSource;
  /** The last reason by message, because rejected files are checked again and again. */
  readonly #logged = new Map<string, string>();
  #active: TlsIdentity;
  /** Set while `#active` is a step of a change of the CA. */
  #step: { readonly towardsCa: string; readonly untilMs: number } | undefined;
  #publicFiles: TlsSource | undefined;
  #public: TlsIdentity | undefined;
  /** Undefined once this is disposed. */
  #cancel: (() => void) | undefined = () => undefined;

  /** @throws RaftError if the files cannot be read, or the certificate has expired or has other names. */
  constructor(options: CertificatesOptions) {
    const { folder, peers, clock } = options;
    this.#options = options;
    this.#files = tlsFromFolder(folder, {
      now: () => clock.now(),
      accept: (identity) => {
        validateCertificate(identity, peers.rule, peers.setting);
      },
      onProblem: (reason) => {
        options.logger.error(REJECTED, { reason });
      },
    });
    this.#active = this.#files.current();
    void this.#repeat(this.#activate(this.#active).then(() => this.#reloadPublic()));
  }

  current(): TlsIdentity {
    return this.#active;
  }

  /** Returns the public certificate, if a usable one has been loaded. Its CAs mean nothing. */
  currentPublic(): TlsIdentity | undefined {
    return this.#public;
  }

  [Symbol.dispose](): void {
    this.#cancel?.();
    this.#cancel = undefined;
  }

  async #repeat(round: Promise<unknown>): Promise<void> {
    await round.catch((error: unknown) => {
      this.#logError(REJECTED, messageOf(error));
    });
    this.#cancel &&= this.#options.clock.after(RELOAD_INTERVAL_MS, () => {
      void this.#repeat(Promise.all([this.#reload(), this.#reloadPublic()]));
    });
  }

  async #reload(): Promise<void> {
    const [active, next] = [this.#active, this.#files.current()];
    if (next === active) return;
    const isWorking = (await faultOf(active, 'member')) === undefined;
    // A server without peers works with a certificate that only serves, and must get its renewals.
    const fault = await faultOf(next, isWorking ? 'member' : 'public');
    if (fault !== undefined) {
      this.#logError(REJECTED, fault);
      return;
    }
    const nowMs = this.#options.clock.now();
    if (isWorking && this.#step?.towardsCa === next.pem.ca && nowMs < this.#step.untilMs) return;
    const step = isWorking ? stepBetween(active, next) : undefined;
    this.#step = step && { towardsCa: next.pem.ca, untilMs: nowMs + durationOf(step) };
    if (step !== undefined) {
      const message = 'the CA has changed at once, so both CAs are trusted for up to two minutes';
      this.#options.logger.warn(message, { presenting: step.certificate.issuer });
    }
    await this.#activate(step ?? next);
  }

  async #activate(identity: TlsIdentity): Promise<void> {
    const { logger } = this.#options;
    const { subjectAltName: names, validTo: until, serialNumber } = identity.certificate;
    const before = namesIn(this.#active.certificate.subjectAltName);
    const lost = before.filter((name) => !namesIn(names).includes(name));
    this.#active = identity;
    this.#logged.delete(REJECTED);
    logger.info('loaded a TLS certificate', { names, until, serialNumber });
    this.#warnClients([...strictFaults(identity), ...lost.map((name) => `it has lost ${name}`)]);
    // Without a better certificate the server runs anyway, and loads one as soon as there is one.
    const reason = await faultOf(identity, 'member');
    if (reason !== undefined) logger.error('other members reject the TLS certificate', { reason });
  }

  async #reloadPublic(): Promise<void> {
    const { publicFolder, clock, logger } = this.#options;
    if (publicFolder === undefined) return;
    const onProblem = (reason: string): void => {
      this.#logError(PUBLIC_REJECTED, reason);
    };
    try {
      this.#publicFiles ??= publicTlsFromFolder(publicFolder, {
        now: () => clock.now(),
        onProblem,
      });
      const next = this.#publicFiles.current();
      if (next === this.#public) return;
      const fault = await faultOf(next, 'public');
      if (fault !== undefined) throw new Error(fault);
      this.#public = next;
      this.#logged.delete(PUBLIC_REJECTED);
      const { subjectAltName: names, validTo: until } = next.certificate;
      logger.info('loaded the public certificate', { names, until });
      this.#warnClients(strictFaults(next));
    } catch (error) {
      onProblem(messageOf(error));
    }
  }

  #warnClients(reasons: readonly string[]): void {
    const reason = reasons.join('; ');
    if (reason !== '') this.#options.logger.warn('some clients reject the certificate', { reason });
  }

  #logError(message: string, reason: string): void {
    if (this.#logged.get(message) !== reason) this.#options.logger.error(message, { reason });
    this.#logged.set(message, reason);
  }
}

/**
 * Returns the next step of a CA rotation that the files have skipped, if any. The other members are
 * presumably like `active`, and will get the same files. A lost CA can therefore still be replaced.
 */
function stepBetween(active: TlsIdentity, next: TlsIdentity): TlsIdentity | undefined {
  const trusts = (one: TlsIdentity, other: TlsIdentity) =>
    identityOf({ ...other.pem, ca: one.pem.ca }).isTrusted;
  const ca = `${active.pem.ca}\n${next.pem.ca}`;
  if (!trusts(active, next)) return identityOf({ ...active.pem, ca });
  return trusts(next, active) ? undefined : identityOf({ ...next.pem, ca });
}

/** Returns how many milliseconds a step lasts. It ends well before its certificate expires. */
function durationOf(step: TlsIdentity): number {
  return Math.min(PROPAGATION_MS, (expiryMs(firstToExpire(step)) - Date.now()) / 2);
}
