// What `--clients` measures. A cell is one feature through one client, under one shape of load.

/** The names that `--clients` takes, in the order of the tables. */
export const CLIENTS = ['javascript', 'go', 'asyncio', 'threads', 'redis', 'command'] as const;
export type Client = (typeof CLIENTS)[number];

/** The release whose packages run beside those of this tree. */
export const BASELINE = { version: '0.8.0', commit: '7a6c9a82' };

/** The clients, and what they are compared with. */
export type Caller = Client | 'old-go' | 'old-asyncio' | 'old-threads' | 'redis-py';

export const CALLER_TITLES: Readonly<Record<Caller, string>> = {
  javascript: 'JavaScript',
  go: 'Go',
  asyncio: 'Python, asyncio',
  threads: 'Python, threads',
  redis: 'Redis port',
  command: 'Command, one caller',
  'old-go': `Go ${BASELINE.version}`,
  'old-asyncio': `Python ${BASELINE.version}, asyncio`,
  'old-threads': `Python ${BASELINE.version}, threads`,
  'redis-py': 'redis-py, synced Valkey',
};

export const BASELINE_OF: Readonly<Partial<Record<Caller, Caller>>> = {
  go: 'old-go',
  asyncio: 'old-asyncio',
  threads: 'old-threads',
};

/** The names that `--features` takes, in the order of the tables. */
export const FEATURES = [
  'add',
  'request-id',
  'transaction',
  'reserve',
  'lock',
  'get',
  'throttle',
  'large-transaction',
  'list',
  'contended-lock',
  'start',
] as const;
export type Feature = (typeof FEATURES)[number];

/** `amount` is what one call adds to the sum of the counters. */
export const FEATURE_TERMS: Readonly<Record<Feature, { title: string; amount: number }>> = {
  add: { title: 'Add', amount: 1 },
  'request-id': { title: 'Add with a request ID', amount: 1 },
  transaction: { title: 'Transaction of 3', amount: 3 },
  reserve: { title: 'Reserve and settle', amount: 1 },
  lock: { title: 'Lock and unlock', amount: 0 },
  get: { title: 'Get', amount: 0 },
  throttle: { title: 'Throttle', amount: 0 },
  'large-transaction': { title: 'Transaction of 128', amount: 128 },
  list: { title: 'List', amount: 0 },
  'contended-lock': { title: 'Contended lock', amount: 0 },
  start: { title: 'Start and exit', amount: 0 },
};

/** The names that `--shapes` takes. */
export const SHAPES = ['shared', 'single', 'million', 'tls'] as const;
export type Shape = (typeof SHAPES)[number];

type ShapeTerms = {
  readonly title: string;
  readonly callers: number;
  /** A multiple of `callers`, so that no two callers start a call at the same key. */
  readonly keys: number;
  /** A brief shape gets half the rounds, and the command and the baselines only add. */
  readonly isBrief: boolean;
};

export const SHAPE_TERMS: Readonly<Record<Shape, ShapeTerms>> = {
  shared: { title: '64 callers, 64 keys', callers: 64, keys: 64, isBrief: false },
  single: { title: 'One caller, 64 keys', callers: 1, keys: 64, isBrief: false },
  million: { title: '64 callers, a million keys', callers: 64, keys: 1_000_000, isBrief: true },
  tls: { title: '64 callers, 64 keys, TLS', callers: 64, keys: 64, isBrief: true },
};

export type Selection = {
  readonly clients: readonly Client[];
  readonly features: readonly Feature[];
  readonly shapes: readonly Shape[];
};

/**
 * One input line of a driver. The counters `key:0` to `key:<keys - 1>` exist, and are positive.
 * Call n of caller c is at the key `(firstKey + c + n * callers) * 7919 % keys`.
 */
export type Plan = {
  readonly feature: Feature;
  readonly callers: number;
  readonly keys: number;
  readonly firstKey: number;
  /** Each caller makes one call, and more until this time has passed. */
  readonly durationMs: number;
};

/** A driver's response. A driver exits instead if a call fails or has a wrong result. */
export type Slot = {
  readonly calls: number;
  /** Until the last call has ended. */
  readonly seconds: number;
  /** The processor time of the client meanwhile. */
  readonly cpuSeconds: number;
};

export type CellId = { readonly shape: Shape; readonly feature: Feature; readonly caller: Caller };
/** `slots` has one for each round, up to the first that failed. */
export type Cell = CellId & { readonly slots: Slot[] };

/** Returns the selected cells and those that they are compared with, which are their neighbours. */
export function cellsOf({ clients, features, shapes }: Selection): readonly Cell[] {
  const callers = clients.flatMap((client): readonly Caller[] => {
    const baseline = BASELINE_OF[client];
    if (baseline === undefined) return [client];
    return client === 'threads' ? [baseline, client, 'redis-py'] : [baseline, client];
  });
  return shapes
    .flatMap((shape) => features.map((feature) => ({ shape, feature })))
    .flatMap((row) => callers.map((caller): Cell => ({ ...row, caller, slots: [] })))
    .filter(isMeasured);
}

function isMeasured({ shape, feature, caller }: CellId): boolean {
  const { callers, isBrief } = SHAPE_TERMS[shape];
  if (caller === 'redis-py') return !isBrief && (feature === 'add' || feature === 'get');
  if (isBrief && (caller === 'command' || caller.startsWith('old-'))) return feature === 'add';
  if (caller === 'command') return shape === 'single' && feature !== 'contended-lock';
  if (feature === 'contended-lock') return callers > 1;
  if (feature === 'request-id') return caller !== 'redis';
  return feature !== 'start';
}

export function titleOf({ shape, feature, caller }: CellId): string {
  return `${CALLER_TITLES[caller]}: ${FEATURE_TERMS[feature].title} (${SHAPE_TERMS[shape].title})`;
}
