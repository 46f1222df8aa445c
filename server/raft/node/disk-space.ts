import { isVoter } from '../core/configuration.ts';
import type { Event } from '../core/event.ts';
import { followersOf } from '../core/observe.ts';
import type { Progress } from '../core/progress.ts';
import { configurationOfState, type RaftState } from '../core/state.ts';
import type { LogStorage } from '../storage/log/log-storage.ts';
import type { Clock } from './clock.ts';
import type { PendingRequests } from './pending.ts';
import type { PersistQueue } from './persist-queue.ts';

const LOOK_EVERY_MS = 2_000;
/** Failed checks before a transfer. By then the followers have reported their own free space. */
const LOOKS_BEFORE_LEAVING = 3;

export type DiskSpacePorts = {
  readonly clock: Clock;
  readonly log: Pick<LogStorage, 'hasSpace' | 'lookForSpace' | 'noteDurable'>;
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
  readonly #ports: DiskSpacePorts;
  #badLooks = 0;
  #durableIndex = 0;
  #stopped = false;
  #cancel: () => void = () => undefined;

  constructor(ports: DiskSpacePorts) {
    this.#ports = ports;
  }

  start(): void {
    // Report no free space until the first check has confirmed some.
    this.#ports.submit({ type: 'setSpace', hasSpace: false });
    this.#arm();
  }

  stop(): void {
    this.#stopped = true;
    this.#cancel();
  }

  #arm(): void {
    if (this.#stopped) return;
    this.#cancel = this.#ports.clock.after(LOOK_EVERY_MS, () => {
      this.#look();
      this.#arm();
    });
  }

  #look(): void {
    const { log, persist, state, submit } = this.#ports;
    log.noteDurable();
    log.lookForSpace();
    const hasSpace = log.hasSpace();
    if (hasSpace !== state.hasSpace) submit({ type: 'setSpace', hasSpace });
    const isStuck = persist.isFarBehind() && state.durableIndex === this.#durableIndex;
    this.#durableIndex = state.durableIndex;
    this.#badLooks = hasSpace && !isStuck ? 0 : this.#badLooks + 1;
    if (this.#badLooks >= LOOKS_BEFORE_LEAVING) this.#handOver();
  }

  #handOver(): void {
    const { state, clock, requests, submit } = this.#ports;
    const heir = followersOf(state).members.find((member) => canTakeOver(state, member));
    if (heir === undefined) return;
    const { ticket, promise } = requests.open<unknown>();
    promise.catch(() => {
      // The transfer was rejected; the next check retries it.
    });
    submit({ type: 'transferLeadership', now: clock.now(), requestId: ticket, target: heir.peer });
  }
}

/** Whether a follower can lead at once: it has space and the whole log, and is responsive. */
function canTakeOver(
  state: RaftState,
  { peer, hasSpace, matchIndex, lastContact }: Progress,
): boolean {
  const answers = state.now - lastContact < state.timing.electionTimeoutMs;
  const isWhole = matchIndex === state.log.lastIndex();
  return hasSpace && answers && isWhole && isVoter(configurationOfState(state), peer);
}
