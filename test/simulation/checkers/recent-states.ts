import { KeysModel } from '../model/keys-model.ts';

/** The commit indexes at the start and at the end of a call. */
export type Span = { readonly calledAfter: number; readonly returnedAt: number };

/** Far more entries than a keyspace commits during one call. */
const STATES_MAX = 4_096;

/** The recent states of the model of one keyspace, which explain responses without a log entry. */
export class RecentStates {
  /** The keys from each log index on, oldest first. */
  readonly #states: { readonly from: number; readonly keys: KeysModel }[] = [];

  add(index: number, keys: KeysModel): void {
    this.#states.push({ from: index, keys: keys.copy() });
    if (this.#states.length > 2 * STATES_MAX) this.#states.splice(0, STATES_MAX);
  }

  /** Returns the states during a call, newest first. Copy one before changing it. */
  during({ calledAfter, returnedAt }: Span): KeysModel[] {
    const found: KeysModel[] = [];
    for (let at = this.#states.length - 1; at >= -1; at--) {
      const { from, keys } = this.#states[at] ?? { from: 0, keys: new KeysModel() };
      if (from <= returnedAt) found.push(keys);
      if (from <= calledAfter) break;
    }
    return found;
  }
}
