import type { LockRequest } from '../../../common/counters/locks.ts';
import type { RowOperation } from '../../../common/counters/operation.ts';
import { callMetadata } from '../../../common/grpc/call-metadata.ts';
import { DEFAULT_KEYSPACE } from '../../../common/model/keyspace.ts';
import { fail } from '../../../server/raft/index.ts';
import type { Call, CounterRequest } from '../clients/counter-service.ts';
import { describe } from '../clients/write-identity.ts';
import { inDatabase } from '../model/place.ts';
import type { Lineages } from '../observers/lineages.ts';
import { SimulationRandom } from '../random.ts';
import type { Scheduler } from '../runtime/scheduler.ts';
import type { Trace } from '../runtime/trace.ts';
import type { SimulatedServer } from '../servers/simulated-server.ts';
import type { Settings } from '../settings.ts';
import type { LockEvent } from './events.ts';
import { drawLockRequest } from './workload.ts';

export type Dependencies = {
  readonly settings: Settings;
  readonly scheduler: Scheduler;
  readonly lineages: Lineages;
  readonly trace: Trace;
  readonly servers: readonly SimulatedServer[];
  readonly call: Call;
};

/** A request whose token is unique in the whole run. */
export type Claim = { readonly keyspace: string; readonly request: LockRequest };

export const THINK_MS = 400;
const CALL_TIMEOUT_MS = 3_000;

/** A caller that uses one token after another, at any member. */
export abstract class Contender {
  readonly events: LockEvent[] = [];
  protected readonly deps: Dependencies;
  protected readonly random: SimulationRandom;
  protected isStopped = false;
  readonly #name: string;
  #tokens = 0;
  #isBusy = false;

  constructor(deps: Dependencies, name: string) {
    this.deps = deps;
    this.#name = name;
    this.random = new SimulationRandom(deps.settings.seed, name);
  }

  isBusy(): boolean {
    return this.#isBusy;
  }

  /** Takes turns until `stop` is called. */
  start(): void {
    this.run(async () => {
      while (!this.isStopped) {
        await this.takeTurn();
        await this.pause(THINK_MS);
      }
    });
  }

  stop(): void {
    this.isStopped = true;
  }

  protected abstract takeTurn(): Promise<void>;

  protected run(work: () => Promise<void>): void {
    this.#isBusy = true;
    work().then(
      () => (this.#isBusy = false),
      (error: unknown) => this.deps.lineages.verifier.fail(error),
    );
  }

  protected drawClaim(): Claim {
    const { settings } = this.deps;
    const { random } = this;
    const request = drawLockRequest(random, `${this.#name}/${++this.#tokens}`);
    // The deletion of a keyspace ends its locks.
    const isInAny = settings.deleteChance === 0 && random.chance(0.3);
    const database = settings.textShare > 0 && random.chance(0.2) ? 1 : 0;
    return {
      keyspace: (isInAny ? random.pick(settings.keyspaces) : undefined) ?? DEFAULT_KEYSPACE,
      request: { ...request, database, keepsPlace: random.chance(0.5) },
    };
  }

  protected async send(
    { keyspace }: Claim,
    { peer }: SimulatedServer,
    request: CounterRequest,
    onServed?: () => void,
  ): ReturnType<Call> {
    const { call, trace } = this.deps;
    const caller = callMetadata('simulated', { clusterId: '', lineage: '' });
    const envelope = { request, keyspace, caller, position: undefined, onServed };
    const reply = await call(peer, envelope, CALL_TIMEOUT_MS);
    trace.event(this.#name, () => `${describe(request)} at ${peer}: ${describe(reply.body)}`);
    return reply;
  }

  protected anyServer(): SimulatedServer {
    return this.random.pick(this.deps.servers) ?? fail('the group has no servers');
  }

  protected pause(meanMs: number): Promise<void> {
    return this.deps.scheduler.sleep(this.random.exponential(meanMs));
  }
}

/** Returns a write of rows in the claim's database. */
export function writeOf({ request }: Claim, rows: readonly RowOperation[]): CounterRequest {
  const operations = rows.map((row) => inDatabase(request.database, row));
  return { type: 'write', operations, transaction: false };
}
