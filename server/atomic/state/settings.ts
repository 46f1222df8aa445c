/** The settings that follow from a member's flags and memory limit. */
export type MemberSettings = {
  /** A write that would raise the logical size of the counters above this creates no key. */
  readonly memoryBudgetBytes: number;
  /** How long a request ID is remembered, in group time. */
  readonly requestWindowMs: number;
  /** Maximum logical size of the request IDs and their results. */
  readonly requestBytesMax: number;
};

/** The memory limit in bytes of each keyspace that has one; see quota.ts. */
export type KeyspaceLimits = ReadonlyMap<string, number>;

/** The replicated settings of a group. They change only through a `configure` entry. */
export type Settings = MemberSettings & { readonly keyspaceLimits: KeyspaceLimits };
