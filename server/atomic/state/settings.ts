/** The replicated settings of a group. They change only through a `configure` entry. */
export type Settings = {
  /** A write that would raise the logical size of the counters above this creates no key. */
  readonly memoryBudgetBytes: number;
  /** How long a request ID is remembered, in group time. */
  readonly requestWindowMs: number;
  /** Maximum logical size of the request IDs and their results. */
  readonly requestBytesMax: number;
};
