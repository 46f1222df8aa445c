import { isVoter } from '../core/configuration.ts';
import type { Event } from '../core/event.ts';
import { followersOf } from '../core/observe.ts';
import type { Progress } from '../core/progress.ts';
import { configurationOfState, type RaftState } from '../core/state.ts';
import type { LogStorage } from '../storage/log/log-storage.ts';
import type { Clock } from './clock.ts';
import type { PendingRequests } from './pending.ts';
import type { PersistQueue } from './persist-queue.ts';

const CHECK_INTERVAL_MS = 2_000;
/** Failed checks before a transfer. By then the followers have reported their own free space. */
const FAILED_CHECKS_MAX = 3;

export type DiskSpaceDependencies = {
  readonly clock: Clock;
  readonly log: Pick<LogStorage, 'hasSpace' | 'checkSpace' | 'updateDurableMark'>;
  readonly persist: Pick<PersistQueue, 'isFarBehind'>;
  readonly state: RaftState;
  readonly requests: Pick<PendingRequests, 'open'>;
  readonly submit: (event: Event) => void;
};

/**
 * Periodically updates the log's durable mark and checks for free space. A leader whose disk is
 * full or stalled transfers leadership to a member that has space. If no member has space, the
 * group rejects writes and continues to serve reads.
 */
export class DiskSpace {
  readonly #deps: DiskSpaceDependencies;
  #failedChecks = 0;
  #durableIndex = 0;
  #stopped = false;
  #cancel: () => void = () => undefined;

  constructor(deps: DiskSpaceDependencies) {
    this.#deps = deps;
  }

  start(): void {
    // Report no free space until the first check has confirmed some.
    this.#deps.submit({ type: 'setSpace', hasSpace: false });
    this.#arm();
  }

  stop(): void {
    this.#stopped = true;
    this.#cancel();
  }

  #arm(): void {
    if (this.#stopped) return;
    this.#cancel = this.#deps.clock.after(CHECK_INTERVAL_MS, () => {
      this.#check();
      this.#arm();
    });
  }

  #check(): void {
    const { log, persist, state, submit } = this.#deps;
    log.updateDurableMark();
    log.checkSpace();
    const hasSpace = log.hasSpace();
    if (hasSpace !== state.hasSpace) submit({ type: 'setSpace', hasSpace });
    const isStuck = persist.isFarBehind() && state.durableIndex === this.#durableIndex;
    this.#durableIndex = state.durableIndex;
    this.#failedChecks = hasSpace && !isStuck ? 0 : this.#failedChecks + 1;
    if (this.#failedChecks >= FAILED_CHECKS_MAX) this.#transferLeadership();
  }

  #transferLeadership(): void {
    const { state, clock, requests, submit } = this.#deps;
    const transferee = followersOf(state).members.find((member) => canTakeOver(state, member));
    if (transferee === undefined) return;
    const { requestId, promise } = requests.open<unknown>();
    promise.catch(() => {
      // The transfer was rejected; the next check retries it.
    });
    submit({ type: 'transferLeadership', now: clock.now(), requestId, target: transferee.peer });
  }
}

/** Whether a follower can lead at once: it has space and the whole log, and is responsive. */
function canTakeOver(
  state: RaftState,
  { peer, hasSpace, matchIndex, lastContact }: Progress,
): boolean {
  const isResponsive = state.now - lastContact < state.timing.electionTimeoutMs;
  const isCaughtUp = matchIndex === state.log.lastIndex();
  return hasSpace && isResponsive && isCaughtUp && isVoter(configurationOfState(state), peer);
}
