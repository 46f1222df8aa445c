import { describe, expect, it } from '@jest/globals';
import {
  CORE_DEFAULTS,
  createState,
  Incarnation,
  MemoryStorage,
  messageText,
  MonotonicMs,
  parsePeerId,
  statusText,
  step,
  type CoreOptions,
  type Effect,
  type Event,
  type Message,
  type PeerId,
  type RaftState,
} from '../../server/raft/core/index.ts';

type Driven = { readonly id: PeerId; state: RaftState; readonly disk: MemoryStorage };

/** A minimal driver. Members are numbered from 1, and the election timeout is 10 ms. */
class Group {
  readonly #nodes: readonly Driven[];
  readonly #options: Partial<CoreOptions>;
  #messages: Message[] = [];
  #now = MonotonicMs(0);

  constructor(size: number, options: Partial<CoreOptions> = {}) {
    this.#options = options;
    const ids = Array.from({ length: size }, (_, at) => idOf(at + 1));
    this.#nodes = ids.map((id) => {
      const disk = new MemoryStorage();
      return { id, disk, state: this.#start(id, disk, ids) };
    });
  }

  /** Fires the election timeout of a member. */
  campaign(number: number): void {
    this.#now = this.#node(number).state.electionDeadline;
    this.#dispatch(number, { type: 'tick', now: this.#now, lateByMs: 0 });
  }

  propose(number: number, text: string): void {
    const data = new TextEncoder().encode(text);
    this.#dispatch(number, {
      type: 'propose',
      now: this.#now,
      proposals: [{ requestId: 1, data }],
    });
  }

  /** Restarts a member from its disk. */
  restart(number: number): void {
    const node = this.#node(number);
    node.state = this.#start(node.id, node.disk, []);
  }

  /** Delivers all messages and returns them as text, each prefixed with `from>to`. */
  stabilize(): readonly string[] {
    const delivered: string[] = [];
    for (let message = this.#messages.shift(); message !== undefined;) {
      const to = numberOf(message.to);
      delivered.push(`${String(numberOf(message.from))}>${String(to)} ${messageText(message)}`);
      this.#dispatch(to, { type: 'message', now: this.#now, message });
      message = this.#messages.shift();
    }
    return delivered;
  }

  status(number: number): string {
    return statusText(this.#node(number).state).replace(/ +/g, ' ');
  }

  #start(id: PeerId, disk: MemoryStorage, ids: readonly PeerId[]): RaftState {
    const self = { id, incarnation: Incarnation(`disk of ${id}`), seed: numberOf(id) };
    const options = { ...CORE_DEFAULTS, electionTimeoutMs: 10, ...this.#options, ...self };
    return createState(options, {
      ...disk.recovered(),
      now: this.#now,
      reset: undefined,
      initialVoters: new Set(ids),
      joined: true,
    });
  }

  #dispatch(number: number, first: Event): void {
    const { state, disk } = this.#node(number);
    const events = [first];
    for (let event = events.shift(); event !== undefined; event = events.shift()) {
      for (const effect of step(state, event)) events.push(...this.#perform(effect, disk));
    }
  }

  /** Performs an effect and returns the resulting events for the same node. */
  #perform(effect: Effect, disk: MemoryStorage): readonly Event[] {
    switch (effect.type) {
      case 'persist':
      case 'install': {
        const persisted = disk.write(effect);
        this.#messages.push(...effect.thenSend);
        return [persisted];
      }
      case 'send':
        this.#messages.push(effect.message);
        return [];
      case 'commit':
        return [{ type: 'applied', index: effect.index }];
      case 'fetch':
        return [disk.read(effect)];
      default:
        return [];
    }
  }

  #node(number: number): Driven {
    const node = this.#nodes[number - 1];
    if (node === undefined) throw new Error(`there is no member ${String(number)}`);
    return node;
  }
}

function idOf(number: number): PeerId {
  const parsed = parsePeerId(`10.0.0.${String(number)}:1`);
  if (!parsed.ok) throw new Error(parsed.reason);
  return parsed.peer;
}

const numberOf = (id: PeerId): number => Number(/\d+(?=:)/.exec(id)?.[0]);

describe('the core, driven only through its public entry point', () => {
  it('formats its messages as text, with pre-vote and check quorum disabled', () => {
    const group = new Group(2, { preVote: false, checkQuorum: false });
    group.campaign(1);
    expect(group.stabilize().slice(0, 3)).toEqual([
      '1>2 vote            term=1 last=0@0',
      '2>1 voteReply       term=1 granted',
      expect.stringMatching(/^1>2 append {10}term=1 after=0@0 commit=0 \(1@1 10\.0\.0\.1:1:0:0,/),
    ]);
    group.propose(1, 'x');
    expect(group.stabilize()).toEqual([
      '1>2 append          term=1 after=1@1 commit=1 (2@1 "x")',
      '2>1 appendReply     term=1 match=2',
    ]);
  });

  it('memoryStorage: a restarted member recovers its term, vote, log and configuration', () => {
    const group = new Group(3);
    group.campaign(2);
    group.stabilize();
    group.propose(2, 'x');
    group.stabilize();
    const before = group.status(3);
    group.restart(3);
    const lasting = /term.*vote=\S+|log=\S+|config.*/g;
    expect(before).toContain('log=1..');
    expect(group.status(3).match(lasting)).toEqual(before.match(lasting));
    // The new leader reads the entries that it must send from its disk.
    group.restart(2);
    group.campaign(3);
    group.stabilize();
    expect(group.status(3)).toMatch(/^leader term=2/);
    expect(group.status(2)).toMatch(/^follower term=2 vote=10\.0\.0\.3:1:0:0/);
  });
});
