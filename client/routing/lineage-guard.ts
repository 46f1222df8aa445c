import type { ClientUnaryCall, Metadata } from '@grpc/grpc-js';
import { continues, resetsOf, type Origin } from '../../proto/model/lineage-path.ts';
import { toldBy, type Told } from '../connection/call-metadata.ts';

/** Why nothing that a server says is taken. */
export type Objection = {
  /**
   * outlived: the group has gone on without this server. stranger: it is of another cluster or
   * history. silent: it does not tell.
   */
  readonly type: 'outlived' | 'stranger' | 'silent';
  readonly message: string;
};

/**
 * Keeps the newest history of a group that a client has seen, and objects to servers of any other:
 * after a recovery an old majority may still run somewhere, elect its leaders and answer.
 */
export class LineageGuard {
  #seen: Origin;
  /** Known from elsewhere; empty: the first one met. */
  readonly #demanded: Origin;
  /** Calls begun so far: what is asked later is answered later. */
  #calls = 0;
  /** Disks that told that they hold the newest history, and how many calls had begun then. */
  readonly #holders = new Map<string, number>();
  /** The same of disks that told that they stand back for it. */
  readonly #superseded = new Map<string, number>();
  /** Histories that were begun and given up: who stands back for one has not heard of it. */
  readonly #takenBack = new Set<string>();
  readonly #listeners: ((message: string) => void)[] = [];

  /** @param demanded - percent-encoded, as it travels. */
  constructor(demanded: Origin) {
    this.#demanded = demanded;
    this.#seen = demanded;
  }

  /** The newest history seen, for the calls to carry. */
  get seen(): Origin {
    return this.#seen;
  }

  /** Calls `listener` when the group turns out to be in another history: what was asked before is void. */
  onChange(listener: (message: string) => void): void {
    this.#listeners.push(listener);
  }

  /** Begins a call to `address`; the returned function weighs what the server tells, or objects to it. */
  ask(address: string): (metadata: Metadata) => Objection | undefined {
    const call = ++this.#calls;
    return (metadata) => this.#weigh(address, toldBy(metadata), call);
  }

  /** Follows a call that has just begun; the returned function weighs its answer, once that is there. */
  listen(call: ClientUnaryCall, address: string): () => Objection | undefined {
    const weigh = this.ask(address);
    let told: Metadata | undefined;
    call.on('metadata', (metadata: Metadata) => {
      told = metadata;
    });
    return () => told && weigh(told);
  }

  #weigh(address: string, told: Told, call: number): Objection | undefined {
    const seen = this.#seen;
    if (this.#isSilent(told)) {
      const message = `${address} does not tell its history; expected ${originText(seen)}`;
      return { type: 'silent', message };
    }
    if (told.lineage === '') return undefined;
    if (told.superseded !== '' && this.#takenBack.has(told.lineage)) {
      const message = `${address} still stands back for ${told.lineage}, which was taken back`;
      return { type: 'outlived', message };
    }
    if (!continues(told, seen)) {
      if (!this.#isTakenBack(told, call)) return objectionTo(address, told, seen);
      this.#takenBack.add(seen.lineage);
    }
    this.#enter(told);
    // The same plan may have been made once more.
    this.#takenBack.delete(told.lineage);
    if (told.incarnation !== '') this.#holders.set(told.incarnation, this.#calls);
    if (told.superseded !== '') this.#superseded.set(told.superseded, this.#calls);
    return undefined;
  }

  #enter({ lineage, clusterId }: Told): void {
    const { seen } = this;
    this.#seen = { lineage, clusterId: clusterId || seen.clusterId };
    if (lineage === seen.lineage) return;
    this.#holders.clear();
    this.#superseded.clear();
    if (seen.lineage === '') return;
    const message = `the group has gone from lineage ${seen.lineage} to ${lineage}`;
    for (const listener of this.#listeners) listener(message);
  }

  /**
   * A recovery can be taken back while the group is read-only. That is so when a disk that held the
   * new history holds an older one, and was asked after it had told of the new one. Where nobody was met
   * that held it, one that stood back for it is believed.
   */
  #isTakenBack(told: Told, call: number): boolean {
    const witnesses = this.#holders.size > 0 ? this.#holders : this.#superseded;
    const toldBefore = witnesses.get(told.incarnation);
    return toldBefore !== undefined && call > toldBefore && continues(this.#seen, told);
  }

  /** Servers of older versions tell nothing. Since a reset that can hide an old majority. */
  #isSilent({ lineage, clusterId }: Origin): boolean {
    const demanded = this.#demanded;
    if (demanded.clusterId !== '' && clusterId === '') return true;
    return lineage === '' && (demanded.lineage !== '' || resetsOf(this.#seen.lineage) > 0);
  }
}

function objectionTo(address: string, told: Origin, seen: Origin): Objection {
  if (continues(seen, told)) {
    const text = `it holds ${originText(told)}, and the group has gone on as ${seen.lineage}`;
    return { type: 'outlived', message: `${address} is not from this history: ${text}` };
  }
  const text = `expected ${originText(seen)} or what came out of it, found ${originText(told)}`;
  return { type: 'stranger', message: `${address} is of another history: ${text}` };
}

function originText({ lineage, clusterId }: Origin): string {
  const ofCluster = clusterId === '' ? '' : `cluster ${clusterId}`;
  if (lineage === '') return ofCluster;
  return `lineage ${lineage}${ofCluster === '' ? '' : ` of ${ofCluster}`}`;
}
