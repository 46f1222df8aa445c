import type { Case } from './case.ts';
import { METHOD_CASES } from './method-cases.ts';
import { OPERATION_CASES } from './operation-cases.ts';
import { REDIS_CASES } from './redis-cases.ts';
import { SESSION_CASES } from './session-cases.ts';
import { WAITER_CASES } from './waiter-cases.ts';

/** Together they cover each `command NAME`, `row TYPE`, `kind NUMBER` and path of a gRPC method. */
export const CASES: readonly Case[] = [
  ...OPERATION_CASES,
  ...REDIS_CASES,
  ...SESSION_CASES,
  ...WAITER_CASES,
  ...METHOD_CASES,
];
