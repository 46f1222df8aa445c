// What `--clients` measures. A row is one feature through one client, under one shape of load. It has
// a cell for each system that can do it.
import { stepsOf, type Step } from './valkey-steps.ts';
import { FEATURE_TERMS, type Feature } from './features.ts';

/** The names that `--clients` takes, in the order of the tables. */
export const CLIENTS = ['javascript', 'go', 'asyncio', 'threads', 'redis', 'command'] as const;
export type Client = (typeof CLIENTS)[number];

/** `peer` is the stock client of the same language, which calls Valkey. */
export const CLIENT_TERMS: Readonly<Record<Client, { title: string; peer?: string }>> = {
  javascript: { title: 'JavaScript', peer: 'ioredis' },
  go: { title: 'Go', peer: 'go-redis' },
  asyncio: { title: 'Python, asyncio', peer: 'redis-py' },
  threads: { title: 'Python, threads', peer: 'redis-py' },
  redis: { title: 'Redis port' },
  command: { title: 'Command' },
};

/** The release whose clients and servers run beside those of this tree. */
export const BASELINE = { version: '0.8.0', commit: '7a6c9a82' };

/** This tree is in the middle, so that its slot is next to both others. */
const SYSTEMS = ['baseline', 'own', 'valkey'] as const;
export type System = (typeof SYSTEMS)[number];

export const SYSTEM_TITLES: Readonly<Record<System, string>> = {
  baseline: BASELINE.version,
  own: 'Atomicraft',
  valkey: 'Valkey',
};

/** The names that `--shapes` takes. */
export const SHAPES = ['shared', 'single', 'million'] as const;
export type Shape = (typeof SHAPES)[number];

type ShapeTerms = {
  readonly title: string;
  readonly callers: number;
  /** A multiple of `callers`, so that no two callers start a call at the same key. */
  readonly keys: number;
};

export const SHAPE_TERMS: Readonly<Record<Shape, ShapeTerms>> = {
  shared: { title: '64 callers', callers: 64, keys: 64 },
  single: { title: 'One caller', callers: 1, keys: 64 },
  million: { title: '64 callers, a million keys', callers: 64, keys: 1_000_000 },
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
  /** A driver keeps a client for each. For our Redis port, it has one URL for each member, with spaces between. */
  readonly url: string;
  readonly feature: Feature;
  /** What a call sends to Valkey. Empty for our servers. */
  readonly steps: readonly Step[];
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

export type Row = { readonly shape: Shape; readonly feature: Feature; readonly client: Client };
export type Cell = Row & {
  readonly system: System;
  /** Up to the first that failed. Slot n starts at member n, counted from the leader and in a circle. */
  readonly slots: (Slot & { /** The leader's first. */ readonly serverCpuUs: readonly number[] })[];
};

/** Returns the cells of the selected rows. Those of a row are neighbours. */
export function cellsOf({ clients, features, shapes }: Selection): readonly Cell[] {
  return shapes
    .flatMap((shape) => features.map((feature) => ({ shape, feature })))
    .flatMap((line) => clients.map((client) => ({ ...line, client })))
    .flatMap((row) => SYSTEMS.map((system): Cell => ({ ...row, system, slots: [] })))
    .filter((cell) => hasFeature(cell) && hasSystem(cell));
}

const NOT_IN_COMMAND_OR_PORT: readonly Feature[] = ['once', 'draw', 'spend'];

function hasFeature({ shape, feature, client }: Row): boolean {
  if (shape === 'million') return feature === 'add' && client !== 'command';
  if (feature === 'contended-lock' && shape === 'single') return false;
  if (client === 'command') return shape === 'single' && !NOT_IN_COMMAND_OR_PORT.includes(feature);
  if (client !== 'redis') return feature !== 'start';
  return ![...NOT_IN_COMMAND_OR_PORT, 'request-id', 'start'].includes(feature);
}

function hasSystem({ shape, feature, client, system }: Cell): boolean {
  if (system !== 'valkey') return system === 'own' || feature !== 'draw';
  const hasPeer = CLIENT_TERMS[client].peer !== undefined;
  return hasPeer && shape !== 'million' && stepsOf(feature, 1).length > 0;
}

/** Whether the README shows the row. */
export function isHeadline({ shape, feature, client }: Row): boolean {
  return shape === 'shared' && feature === 'add' && CLIENT_TERMS[client].peer !== undefined;
}

export function titleOf({ shape, feature, client }: Row): string {
  return `${CLIENT_TERMS[client].title}: ${FEATURE_TERMS[feature].title} (${SHAPE_TERMS[shape].title})`;
}
