import { NEWEST_FORMAT } from '../../../common/counters/format.ts';
import { OLDEST_PEER_RELEASE } from '../../../common/model/oldest-release.ts';
import { DEFERRED, encodingOf } from '../../../common/counters/procedures.ts';
import { DONE, resultAt, type ResultColumns } from '../../../common/counters/results.ts';
import { encodeRows } from '../../../common/counters/row-writer.ts';
import { needsRange } from '../../../common/counters/sequences.ts';
import type { Call } from '../../../common/counters/service.ts';
import type { WriteBatch } from '../../../common/counters/write-batch.ts';
import type { Proposal } from '../../../server/atomic/proposal.ts';
import type { ContinuityReport } from '../../../server/atomic/service/sequences/continuity.ts';
import type { Evaluator } from '../../../server/atomic/service/procedures/evaluations.ts';
import { AtomicServiceCore } from '../../../server/atomic/service/service-core.ts';
import { AtomicStateMachine } from '../../../server/atomic/state-machine.ts';
import type { Message } from '../../../server/raft/core/message.ts';
import { Node, silentLogger, type Clock, type PeerId } from '../../../server/raft/index.ts';
import { openStorage } from '../../../server/raft/storage/open-storage.ts';
import { fetchSnapshot } from '../../../server/raft/transport/snapshot/copier.ts';
import type { Transport } from '../../../server/raft/transport/transport.ts';
import { SimulationRandom } from '../../simulation/random.ts';
import { SimulatedNetwork } from '../../simulation/runtime/network.ts';
import { ProcessGate } from '../../simulation/runtime/process-gate.ts';
import { Scheduler } from '../../simulation/runtime/scheduler.ts';
import { SimulatedClock } from '../../simulation/runtime/simulated-clock.ts';
import { Trace } from '../../simulation/runtime/trace.ts';
import { filesOn } from '../../simulation/servers/counter-node.ts';
import { SimulatedDisk } from '../../support/disk/simulated-disk.ts';
import { peer } from '../../support/raft/core-cluster.ts';

export const RULE = { keyspace: 'default', prefix: 'orders', step: 1_000 };

const QUALITY = { latencyMs: 1, jitterMs: 2, lossChance: 0, duplicateChance: 0, reorderChance: 0 };
const DISK_MS = 0.2;
const WAIT_MS_MAX = 60_000;
/** That of a member which has not adopted the leader's term yet. It neither confirms nor denies. */
const STALE_REPORT = {
  term: 0,
  leader: '',
  isContinuous: true,
  catchUpIndex: 0,
  cannotClose: false,
};

export type Member = {
  readonly letter: string;
  readonly node: Node<Proposal>;
  readonly machine: AtomicStateMachine;
  readonly core: AtomicServiceCore;
};

/** Crash-consistent copies of disks, by the letters of their members. */
export type Copies = ReadonlyMap<string, SimulatedDisk>;

/** Equal objects are attempts of one request. */
export type Draw = Omit<WriteBatch, 'rows'> & {
  readonly keyspace?: string;
  readonly key?: string;
  /** Adds by a procedure, which needs a write ID. */
  readonly isScript?: boolean;
};

/** A procedure is the row of an add, and its output is the new value in decimal form. */
const evaluator: Evaluator = (procedures, draft) =>
  procedures.map((procedure) => {
    const { status, value } = resultAt(
      draft.execute({ bytes: encodingOf(procedure), count: 1 }),
      0,
    );
    return { output: status === DONE ? Buffer.from(String(value)) : DEFERRED, mark: draft.mark };
  });

/** Real nodes and services with one rule, in simulated time. A string of letters selects members. */
export class Group {
  readonly random: SimulationRandom;
  readonly scheduler: Scheduler;
  /** The members that have finished starting. */
  readonly members = new Map<string, Member>();
  readonly issued = new Map<bigint, Draw>();
  readonly repeated: bigint[] = [];
  readonly letters: readonly string[];
  /** Selects Raft messages to lose. */
  drops: (message: Message) => boolean = () => false;
  areReportsLost = false;
  /** Makes every request return `STALE_REPORT`, which keeps a leader's check open for the longest time. */
  areReportsStale = false;
  /** When a request for a report fails if it has no response. */
  reportTimeoutMs = 500;
  /** The flag of the members that start from now on. */
  rules = [RULE];
  readonly #network: SimulatedNetwork;
  readonly #disks = new Map<string, SimulatedDisk>();
  readonly #gates = new Map<string, ProcessGate>();
  /** The only member whose vote requests arrive. */
  #candidate: PeerId | undefined;
  /** The end of the last range in the bucket. */
  #recorded = 0n;

  constructor(letters: string, seed = 1) {
    this.letters = letters.split('');
    const random = (this.random = new SimulationRandom(seed));
    const scheduler = (this.scheduler = new Scheduler(random));
    const trace = new Trace(() => scheduler.now(), false);
    const onSend = () => undefined;
    this.#network = new SimulatedNetwork({ scheduler, random, trace, onSend, quality: QUALITY });
  }

  /** Starts the group with the leader `a` and a range, and runs `scenario` in simulated time. */
  async run(scenario: () => Promise<void>): Promise<void> {
    const running = (async () => {
      await this.start(this.letters.join(''));
      await this.takeRange(await this.elect('a'));
      await this.scheduler.sleep(1_000);
      await scenario();
    })().finally(() => {
      this.scheduler.stop();
    });
    await Promise.all([running, this.scheduler.run(Infinity)]);
  }

  member(letter: string): Member {
    const member = this.members.get(letter);
    if (member === undefined) throw new Error(`${letter} is not running`);
    return member;
  }

  leaders(): Member[] {
    return [...this.members.values()].filter(({ machine }) => machine.leaderTerm !== undefined);
  }

  async start(letters: Iterable<string>): Promise<void> {
    const stopped = [...letters].filter((letter) => !this.#gates.has(letter));
    await Promise.all(stopped.map((letter) => this.#start(letter)));
  }

  kill(letters: Iterable<string>): void {
    for (const letter of letters) {
      this.#gates.get(letter)?.kill();
      this.#gates.delete(letter);
      this.members.delete(letter);
      this.#disks.get(letter)?.closeAll();
      this.#network.detach(peer(letter));
    }
  }

  /** Blocks a member's event loop, as a write to a slow disk can. */
  async block(letter: string, durationMs: number): Promise<void> {
    this.#gates.get(letter)?.pause();
    await this.scheduler.sleep(durationMs);
    this.#gates.get(letter)?.resume();
  }

  copyDisks(): Copies {
    return new Map([...this.#disks].map(([letter, disk]) => [letter, disk.durableCopy()]));
  }

  /** Restarts members on copies of their disks. */
  async putBack(letters: Iterable<string>, copies: Copies): Promise<void> {
    this.kill(letters);
    for (const [letter, disk] of copies) {
      if ([...letters].includes(letter)) this.#disks.set(letter, disk.durableCopy());
    }
    await this.start(letters);
  }

  /** Cuts members off from the others, and restores all other links. */
  isolate(letters: string): void {
    for (const from of this.letters) {
      for (const to of this.letters) {
        const cut = letters.includes(from) !== letters.includes(to);
        this.#network.setCut(peer(from), peer(to), { cut });
      }
    }
  }

  /** Lets no other member campaign from now on. Undefined ends that. */
  favour(letter: string | undefined): void {
    this.#candidate = letter === undefined ? undefined : peer(letter);
  }

  async elect(letter: string): Promise<Member> {
    this.favour(letter);
    const member = this.member(letter);
    await this.until(`${letter} leads`, () => member.machine.leaderTerm !== undefined);
    return member;
  }

  async until(what: string, condition: () => boolean): Promise<void> {
    for (const endsAt = this.scheduler.now() + WAIT_MS_MAX; !condition();) {
      if (this.scheduler.now() > endsAt) throw new Error(`timed out before ${what}`);
      await this.scheduler.sleep(2);
    }
  }

  async takeRange({ core: { sequences } }: Member): Promise<void> {
    for (const { keyspace, prefix, token } of (await sequences.list()).filter(needsRange)) {
      const range = { from: this.#recorded, to: (this.#recorded += BigInt(RULE.step)) };
      await sequences.change({
        type: 'grant',
        keyspace,
        prefix,
        token,
        ...range,
        isRecorded: true,
      });
    }
  }

  /** Adds 1, by default to the sequence. Resolves to undefined if the call fails. */
  async draw(member: Member, draw: Draw = {}): Promise<bigint | undefined> {
    const { keyspace = RULE.keyspace, key = RULE.prefix, isScript = false, ...identity } = draw;
    const batch = { ...identity, rows: encodeRows([{ type: 'add', key, delta: 1n }]) };
    const value = await (isScript
      ? this.#evaluate(member, keyspace, batch)
      : this.#write(member, keyspace, batch));
    if (value === undefined || keyspace !== RULE.keyspace || key !== RULE.prefix) return value;
    if ((this.issued.get(value) ?? draw) !== draw) this.repeated.push(value);
    this.issued.set(value, draw);
    return value;
  }

  call<Value>({ core }: Member, start: (call: Call<Value>) => void): Promise<Value | undefined> {
    const { promise, resolve } = Promise.withResolvers<Value | undefined>();
    const failed = (): void => {
      resolve(undefined);
    };
    start({ deadline: core.deadlineAfter(0), succeeded: resolve, failed });
    return promise;
  }

  async #write(member: Member, keyspace: string, batch: WriteBatch): Promise<bigint | undefined> {
    const columns = await this.call<ResultColumns>(member, (call) => {
      member.core.write(keyspace, { ...call, batch });
    });
    return columns?.statuses[0] === DONE ? resultAt(columns, 0).value : undefined;
  }

  async #evaluate(
    member: Member,
    keyspace: string,
    { rows, writeId }: WriteBatch,
  ): Promise<bigint | undefined> {
    if (writeId === undefined) throw new Error('a script needs a write ID');
    const outputs = await this.call<readonly Uint8Array[]>(member, (call) => {
      member.core.evaluate(keyspace, { ...call, procedures: [rows.bytes], writeId });
    });
    const text = Buffer.from(outputs?.[0] ?? DEFERRED).toString();
    return text === '' ? undefined : BigInt(text);
  }

  async #start(letter: string): Promise<void> {
    const gate = new ProcessGate(this.scheduler);
    const clock = new SimulatedClock(this.scheduler, gate, { rate: 1, startMs: 1_000 });
    const disk = this.#disks.get(letter) ?? new SimulatedDisk();
    disk.delay = () => new Promise((resolve) => clock.after(DISK_MS, resolve));
    this.#gates.set(letter, gate);
    this.#disks.set(letter, disk);
    const node = new Node<Proposal>('model', peer(letter));
    const machine = new AtomicStateMachine({ clock, createFile: filesOn(disk) });
    const drawText = () => String(this.random.bits());
    const storage = await openStorage(disk, {
      dataPath: '/data',
      group: node.group,
      peer: node.peer,
      generateIncarnation: () => letter,
      segmentBytesMax: 4_096,
    });
    await node.init({
      stateMachine: machine,
      storage,
      transport: this.#transportOf(node.peer, gate),
      clock,
      logger: silentLogger,
      seed: this.random.bits(),
      initialVoters: new Set(this.letters.map(peer)),
      initialState: 'new',
      copySnapshot: fetchSnapshot,
      newCopyId: drawText,
      formatVersionMin: OLDEST_PEER_RELEASE.format,
      formatVersionMax: NEWEST_FORMAT,
    });
    const fetchContinuity = (to: PeerId) => this.#fetchReport(node.peer, to, clock);
    const fetchRules = (to: PeerId) => {
      const rules = this.#memberAt(to)?.core.sequences.rules;
      return rules === undefined ? Promise.reject(new Error('down')) : Promise.resolve(rules);
    };
    const sequences = { rules: this.rules, drawToken: drawText, fetchContinuity, fetchRules };
    const core = new AtomicServiceCore({
      node,
      stateMachine: machine,
      clock,
      wallTimeMs: this.wallTimeMs,
      sequences,
      evaluator,
    });
    this.members.set(letter, { letter, node, machine, core });
  }

  readonly wallTimeMs = (): number => Date.UTC(2027, 0, 1) + this.scheduler.now();

  #memberAt(id: PeerId): Member | undefined {
    return [...this.members.values()].find(({ node }) => node.peer === id);
  }

  #transportOf(from: PeerId, gate: ProcessGate): Transport {
    const transport = this.#network.attach(from, gate);
    const isLost = (message: Message): boolean =>
      this.drops(message) || (message.type === 'voteRequest' && from !== (this.#candidate ?? from));
    return {
      ...transport,
      send: (messages) => {
        transport.send(messages.filter(({ message }) => !isLost(message)));
      },
    };
  }

  #fetchReport(from: PeerId, to: PeerId, clock: Clock): Promise<ContinuityReport> {
    if (this.areReportsStale) return Promise.resolve(STALE_REPORT);
    const { promise, resolve, reject } = Promise.withResolvers<ContinuityReport>();
    clock.after(this.reportTimeoutMs, () => {
      reject(new Error('no response'));
    });
    this.#network.carry(from, to, () => {
      const member = this.#memberAt(to);
      if (member === undefined || this.areReportsLost) return;
      const report = member.core.sequences.continuity.report();
      this.#network.carry(to, from, () => {
        resolve(report);
      });
    });
    return promise;
  }
}
