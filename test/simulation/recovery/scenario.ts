import type { Lineages } from '../observers/lineages.ts';
import type { SimulatedNetwork } from '../runtime/network.ts';
import { SimulationRandom } from '../random.ts';
import type { Scheduler } from '../runtime/scheduler.ts';
import type { SimulatedOperator } from '../servers/simulated-operator.ts';
import type { SimulatedServer } from '../servers/simulated-server.ts';
import type { Trace } from '../runtime/trace.ts';
import { Lineage, LogIndex, Term } from '../../../common/model/ids.ts';
import { KeptLog } from '../checkers/kept-log.ts';
import { Rejoiner } from './rejoiner.ts';
import { LostMajority } from './lost-majority.ts';
import { PlainReset } from './plain-reset.ts';
import { RecoveryOperator } from './recovery-operator.ts';
import { simulatedReplica } from './simulated-replica.ts';

export type ScenarioParts = {
  readonly seed: number;
  readonly scheduler: Scheduler;
  readonly network: SimulatedNetwork;
  readonly trace: Trace;
  readonly lineages: Lineages;
  readonly servers: readonly SimulatedServer[];
  readonly operator: SimulatedOperator;
  readonly stop: (server: SimulatedServer) => void;
  readonly start: (server: SimulatedServer) => void;
  /** Cuts the server's power and restarts it shortly afterwards. */
  readonly crash: (server: SimulatedServer) => void;
};

/** Share of runs in which an administrator resets the peers by hand, without the operator. */
const PLAIN_SHARE = 0.2;

/**
 * The recovery scenario: a majority is lost, the survivors are reset, and lost members return at
 * random times.
 */
export class RecoveryScenario {
  readonly #loss: LostMajority;
  readonly #recovery: RecoveryOperator | PlainReset;
  readonly #rejoiner: Rejoiner;
  readonly #lineages: Lineages;
  #faultsStopped = false;

  constructor(parts: ScenarioParts) {
    const { seed, lineages, scheduler, trace, servers } = parts;
    this.#lineages = lineages;
    const random = new SimulationRandom(seed, 'recovery');
    this.#loss = new LostMajority(parts, new SimulationRandom(seed, 'loss'));
    const isReachable = (server: SimulatedServer): boolean => !this.#loss.isAway(server);
    this.#recovery = random.chance(PLAIN_SHARE)
      ? new PlainReset({ scheduler, trace, random, servers, lineages, isReachable })
      : this.#newOperator(parts, random);
    const mayAct = (): boolean => !this.#recovery.isExclusive();
    this.#rejoiner = new Rejoiner({ ...parts, isReachable, mayAct });
  }

  start(): void {
    this.#loss.schedule();
    this.#recovery.start();
    this.#rejoiner.start();
  }

  /** Restores all lost members and stops crashes and erratic administrator actions. */
  stopFaults(): void {
    this.#faultsStopped = true;
    this.#loss.bringAllBack();
    if (this.#recovery instanceof RecoveryOperator) this.#recovery.stopFaults();
  }

  /** Describes the remaining work, or returns undefined if the recovery is complete. */
  unfinished(): string | undefined {
    const left = this.#rejoiner.leftBehind();
    return this.#recovery.activity() ?? (left && `${left.peer} has not rejoined`);
  }

  /** Returns whether the group was reset and at least one lost member returned. */
  hasHappened(): boolean {
    return this.#lineages.all().size > 1 && this.#loss.returned() > 0;
  }

  #newOperator(parts: ScenarioParts, random: SimulationRandom): RecoveryOperator {
    const { scheduler, trace, servers, lineages, stop, start, crash } = parts;
    const restart = (server: SimulatedServer): void => {
      stop(server);
      start(server);
    };
    const isReachable = (server: SimulatedServer): boolean => !this.#loss.isAway(server);
    const deps = {
      scheduler,
      random,
      servers,
      isReachable,
      restart,
      crash: (server: SimulatedServer) => {
        if (!this.#faultsStopped) crash(server);
      },
    };
    return new RecoveryOperator({
      scheduler,
      trace,
      random,
      servers: servers.map((server) => ({
        replica: simulatedReplica(server, deps),
        isLost: () => this.#loss.modeOf(server) === 'diskLost',
        runs: () => server.gate() !== undefined,
      })),
      onPlan: ({ lineage, newLineage, kept, ...plan }) => {
        lineages.verifier.tryVerify(() => {
          const { term, index } = plan.lastLog;
          const lastLog = { term: Term(term), index: LogIndex(index) };
          const from = lineages.of(Lineage(lineage));
          lineages.expect(Lineage(newLineage), new KeptLog({ from, lastLog, kept }));
        });
      },
    });
  }
}
