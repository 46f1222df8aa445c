import type { Histories } from '../histories.ts';
import type { SimulatedNetwork } from '../network.ts';
import { SimulationRandom } from '../random.ts';
import type { Scheduler } from '../scheduler.ts';
import type { SimulatedOperator } from '../simulated-operator.ts';
import type { SimulatedServer } from '../simulated-server.ts';
import type { Trace } from '../trace.ts';
import { Lineage, LogIndex, Term } from '../../../proto/model/ids.ts';
import { KeptLog } from '../checkers/kept-log.ts';
import { Aftermath } from './aftermath.ts';
import { LostMajority } from './lost-majority.ts';
import { PlainReset } from './plain-reset.ts';
import { RecoveryOperator } from './recovery-operator.ts';
import { simulatedReplica } from './simulated-replica.ts';

export type SceneParts = {
  readonly seed: number;
  readonly scheduler: Scheduler;
  readonly network: SimulatedNetwork;
  readonly trace: Trace;
  readonly histories: Histories;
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
export class RecoveryScene {
  readonly #loss: LostMajority;
  readonly #rescue: RecoveryOperator | PlainReset;
  readonly #aftermath: Aftermath;
  readonly #histories: Histories;
  #isCalm = false;

  constructor(parts: SceneParts) {
    const { seed, histories, scheduler, trace, servers } = parts;
    this.#histories = histories;
    const random = new SimulationRandom(seed, 'recovery');
    this.#loss = new LostMajority(parts, new SimulationRandom(seed, 'loss'));
    const isReachable = (server: SimulatedServer): boolean => !this.#loss.isAway(server);
    this.#rescue = random.chance(PLAIN_SHARE)
      ? new PlainReset({ scheduler, trace, random, servers, histories, isReachable })
      : this.#newOperator(parts, random);
    const mayAct = (): boolean => !this.#rescue.actsAlone();
    this.#aftermath = new Aftermath({ ...parts, isReachable, mayAct });
  }

  start(): void {
    this.#loss.schedule();
    this.#rescue.start();
    this.#aftermath.start();
  }

  /** Restores all lost members and stops crashes and erratic administrator actions. */
  calmDown(): void {
    this.#isCalm = true;
    this.#loss.bringAllBack();
    if (this.#rescue instanceof RecoveryOperator) this.#rescue.calmDown();
  }

  /** Describes the remaining work, or returns undefined if the recovery is complete. */
  unfinished(): string | undefined {
    const left = this.#aftermath.leftBehind();
    return this.#rescue.activity() ?? (left && `${left.peer} has not rejoined`);
  }

  /** Returns whether the group was reset and at least one lost member returned. */
  hasHappened(): boolean {
    return this.#histories.all().size > 1 && this.#loss.returned() > 0;
  }

  #newOperator(parts: SceneParts, random: SimulationRandom): RecoveryOperator {
    const { scheduler, trace, servers, histories, stop, start, crash } = parts;
    const restart = (server: SimulatedServer): void => {
      stop(server);
      start(server);
    };
    const isReachable = (server: SimulatedServer): boolean => !this.#loss.isAway(server);
    const surroundings = {
      scheduler,
      random,
      servers,
      isReachable,
      restart,
      crash: (server: SimulatedServer) => {
        if (!this.#isCalm) crash(server);
      },
    };
    return new RecoveryOperator({
      scheduler,
      trace,
      random,
      servers: servers.map((server) => ({
        replica: simulatedReplica(server, surroundings),
        isLost: () => this.#loss.wayOf(server) === 'diskLost',
        runs: () => server.gate() !== undefined,
      })),
      onPlan: ({ lineage, newLineage, kept, ...plan }) => {
        histories.jury.hear(() => {
          const { term, index } = plan.lastLog;
          const lastLog = { term: Term(term), index: LogIndex(index) };
          const from = histories.of(Lineage(lineage));
          histories.expect(Lineage(newLineage), new KeptLog({ from, lastLog, kept }));
        });
      },
    });
  }
}
