import { lockOperations } from '../../../common/counters/locks.ts';
import { DONE, NOT_APPLIED } from '../../../common/counters/results.ts';
import { spanOf } from '../clients/client-recorder.ts';
import type { CallOutcome, CounterRequest } from '../clients/counter-service.ts';
import { uniqueValue } from '../clients/write-identity.ts';
import type { GroupObserver } from '../observers/group-observer.ts';
import type { Program } from '../procedures/procedure.ts';
import type { SimulatedServer } from '../servers/simulated-server.ts';
import { Contender, writeOf, type Claim, type Dependencies } from './contender.ts';
import { unlockRows } from './workload.ts';

/** How far a request has come. */
type Progress = {
  /** The lineage in which a member has begun to serve it. */
  servedIn?: GroupObserver;
  hasEnded: boolean;
};

const WAITS_MS = [0, 21, 700, 4_000] as const;
/** The mean times after which the caller gives up. With 0, its unlock races the request into the log. */
const PATIENCE_MS = [0, 0, 30, 1_000] as const;
const REUSE_TTL_MS = 40;
/** Above the numbers of all clients, so that the IDs of procedures differ. */
const FIRST_AUTHOR = 2_000;

/** A caller that asks for a lock, gives up without cancelling its request, and unlocks at any member. */
export class LockQuitter extends Contender {
  readonly #number: number;
  #procedures = 0;

  constructor(deps: Dependencies, number: number) {
    super(deps, `quitter ${number}`);
    this.#number = number;
  }

  protected override async takeTurn(): Promise<void> {
    const claim = this.#drawOftenFree();
    const progress = await this.#ask(claim);
    await this.pause(this.random.pick(PATIENCE_MS) ?? 0);
    // A request that reaches its member after this moment counts as a new one.
    const { servedIn } = progress;
    const server = this.anyServer();
    const gate = server.gate();
    const { body, observer, position } = await this.send(claim, server, this.#drawUnlock(claim));
    if (!isAcknowledged(body) || observer === undefined || observer !== servedIn) return;
    if (!progress.hasEnded) this.events.push('an unlock overtakes a request');
    this.deps.lineages.verifier.tryVerify(() => {
      observer.counters.of(claim.keyspace).unlocks.acknowledged(claim.request);
    });
    if (position === undefined || this.random.chance(0.5)) return;
    await this.#reuse(
      claim,
      server,
      () => server.gate() === gate && server.tracker.observer === observer,
    );
  }

  /** The locks of the other callers are mostly taken, which would hide an outdated request. */
  #drawOftenFree(): Claim {
    const claim = this.drawClaim();
    if (this.random.chance(0.4)) return claim;
    return { ...claim, request: { ...claim.request, name: `mutex/quitter ${this.#number}` } };
  }

  /** Resolves once a member has begun to serve the request, or the call has ended. */
  #ask(claim: Claim): Promise<Progress> {
    const server = this.anyServer();
    const progress: Progress = { hasEnded: false };
    return new Promise((resolve) => {
      const onServed = (): void => {
        progress.servedIn = server.tracker.observer;
        resolve(progress);
      };
      void this.send(claim, server, this.#drawRequest(claim), onServed).then(() => {
        progress.hasEnded = true;
        resolve(progress);
      });
    });
  }

  /** Asks the member that has acknowledged the unlock for a lock that no other caller uses. */
  async #reuse(claim: Claim, server: SimulatedServer, isSameProcess: () => boolean): Promise<void> {
    const { lineages } = this.deps;
    const name = `mutex/reuse ${this.#number}`;
    const request = { ...claim.request, name, ttlMs: REUSE_TTL_MS, keepsPlace: false };
    const start = { committed: lineages.committedIndexes() };
    const { body, observer } = await this.send(claim, server, {
      type: 'lockWait',
      request,
      waitMs: 0,
    });
    if (body.type !== 'lock' || observer === undefined || !isSameProcess()) return;
    if (body.status === DONE) this.events.push('a token gets a lock after its unlock');
    if (body.status !== NOT_APPLIED) return;
    lineages.verifier.tryVerify(() => {
      observer.counters.of(claim.keyspace).unlocks.reuseDenied(request, spanOf(start, observer));
    });
  }

  #drawRequest(claim: Claim): CounterRequest {
    const { random } = this;
    const { request } = claim;
    if (random.chance(0.5))
      return { type: 'lockWait', request, waitMs: random.pick(WAITS_MS) ?? 0 };
    return (
      this.#drawProcedure(claim, { type: 'lock', request }) ??
      writeOf(claim, lockOperations(request))
    );
  }

  #drawUnlock(claim: Claim): CounterRequest {
    const { token } = claim.request;
    return (
      this.#drawProcedure(claim, { type: 'unlock', token }) ?? writeOf(claim, unlockRows(token))
    );
  }

  /** Returns undefined half of the time, and in runs without procedures. */
  #drawProcedure({ request }: Claim, program: Program): CounterRequest | undefined {
    if (this.deps.settings.procedureShare === 0 || this.random.chance(0.5)) return undefined;
    const client = FIRST_AUTHOR + this.#number;
    const id = `${uniqueValue({ client, sequence: ++this.#procedures, huge: false })}`;
    return { type: 'procedure', procedure: { id, database: request.database, program } };
  }
}

function isAcknowledged(body: CallOutcome): boolean {
  return body.type === 'output' ? body.output?.status === 'done' : body.type === 'results';
}
