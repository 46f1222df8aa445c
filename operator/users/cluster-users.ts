import { hashPassword } from '../../common/security/users-file.ts';
import { usersSecretName } from '../api/names.ts';
import type { Writing } from '../cluster/objects/write-attempts.ts';
import { membersWithout } from '../observation/group/users-revision.ts';
import { mayRunServer } from '../observation/kubernetes-objects.ts';
import type { Observed, UsersView } from '../observation/observed.ts';
import { secretDependencies } from './owned-secret.ts';
import { renewalOf } from './renewal.ts';
import type { SecretMemory } from './secret-memory.ts';
import { syncUsers, type SyncDependencies, type SyncResult } from './sync-users.ts';
import type { ClientTrust } from './user-secret.ts';

/** The operator cannot watch Secrets. These are the intervals at which it reads them again. */
const RECHECK_MS = {
  /** While a user has a problem, which an administrator may be correcting. */
  problem: 10_000,
  /** Added to `problem`, because each attempt reads the Secrets of all users. */
  problemPerUser: 500,
  /** While a user has its own password Secret, or a member may be waiting for a deleted Secret. */
  external: 60_000,
  idle: 300_000,
};

type LastSync = {
  /** Identifies the spec, the endpoint and the claims that it was for. */
  readonly goal: string;
  readonly authority: string;
  readonly atMs: number;
  readonly wasAccepted: boolean;
  readonly result: SyncResult;
};

/** Decides when to synchronize the users of one cluster. */
export class ClusterUsers {
  readonly #memory: SecretMemory;
  #last: LastSync | undefined;

  constructor(memory: SecretMemory) {
    this.#memory = memory;
  }

  /** The CA certificates that every user's Secret has; empty if that is not certain. */
  get publishedAuthority(): string {
    const { result, authority = '' } = this.#last ?? {};
    return result?.users.every(({ message }) => message === undefined) === true ? authority : '';
  }

  /** Makes the next `reconcile` read the Secrets again. */
  invalidate(): void {
    this.#last &&= { ...this.#last, atMs: -Infinity };
  }

  /**
   * Synchronizes the users if that is due. `authority` has the members' CA certificates. Returns the
   * result for the current spec, or undefined if the last attempt failed.
   */
  async reconcile(
    observed: Observed,
    authority: ClientTrust,
    run: Writing & { readonly hashPassword?: typeof hashPassword },
  ): Promise<UsersView | undefined> {
    const { api, clock, objects, owner, signal, hashPassword: hash = hashPassword } = run;
    const deps = {
      ...secretDependencies(objects, { api, owner, memory: this.#memory }),
      signal,
      hashPassword: hash,
      renewal: renewalOf(objects.cluster, 'passwords'),
      isRunning: objects.pods.some(mayRunServer),
    };
    await run.attempts.write(`Secret ${usersSecretName(observed.name)}`, () =>
      this.#sync(observed, { authority, nowMs: clock.now() }, deps),
    );
    return this.#last?.result;
  }

  async #sync(
    observed: Observed,
    { authority, nowMs }: { readonly authority: ClientTrust; readonly nowMs: number },
    deps: Omit<SyncDependencies, 'isAccepted' | 'reported'>,
  ): Promise<void> {
    const { namespace, name, spec, offersTls: hasTls = false, pods } = observed;
    const budgets = [observed, ...pods.map(({ report }) => report)];
    const budgetBytes = Math.min(...budgets.map((one) => one?.memoryBudgetBytes ?? Infinity));
    const hasPublicCertificate = spec.tls?.publicSecretName !== undefined;
    const hasResp = spec.resp.enabled;
    const endpoint = { namespace, name, hasResp, hasTls, hasPublicCertificate, authority };
    const goal = {
      users: spec.users,
      allowAnonymous: spec.allowAnonymous,
      endpoint,
      budgetBytes,
    };
    const goalText = JSON.stringify([
      goal,
      deps.claims,
      deps.commonMetadata,
      deps.renewal.requested,
    ]);
    if (this.#last?.goal === goalText && !isDue(this.#last, observed, nowMs)) return;
    this.#last = undefined;
    const isAccepted = (revision: string) => membersWithout(observed, revision).length === 0;
    const reported = observed.status.users ?? [];
    const result = await syncUsers(goal, { ...deps, isAccepted, reported });
    this.#last = {
      goal: goalText,
      authority: authority.pem,
      atMs: nowMs,
      wasAccepted: isAccepted(result.revision),
      result,
    };
  }
}

function isDue(
  { atMs, wasAccepted, result }: LastSync,
  observed: Observed,
  nowMs: number,
): boolean {
  const isAccepted = membersWithout(observed, result.revision).length === 0;
  const hasWaited = isAccepted && !wasAccepted && !result.isComplete;
  if (hasWaited || result.canContinue) return true;
  const ageMs = nowMs - atMs;
  if (result.users.some(({ message }) => message !== undefined)) {
    return ageMs >= RECHECK_MS.problem + RECHECK_MS.problemPerUser * result.users.length;
  }
  const isSupplied = observed.spec.users.some((user) => user.passwordSecretName !== undefined);
  return ageMs >= (isSupplied || !isAccepted ? RECHECK_MS.external : RECHECK_MS.idle);
}
