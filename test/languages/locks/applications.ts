// Applications that use the lock libraries unmodified. They take the arguments `[LIBRARY] REDIS_PORT PORT`, and
// serve `GET /ACTION?key=K&seconds=S&owner=O` for the actions `acquire`, `extend` and `release`. The
// status is 200 if the action succeeds, 409 if the library denies it, and 500 if it fails. An
// application that keeps nothing between requests returns the `owner` as the body of `acquire`.
import type { Facility } from '../../support/requires.ts';
import type { Program } from '../limiters/deployment.ts';
import {
  javaWithLibraries,
  limitersInterpreter,
  phpServer,
  redsyncApplication,
  type Command,
} from '../programs.ts';

const LOCKS = 'test/languages/locks';

export type LockApplication = Program & {
  readonly name: string;
  readonly facilities: readonly Facility[];
  readonly canExtend: boolean;
  /** Whether a release leaves the lock of a later holder alone. */
  readonly checksOwner: boolean;
};

function ours(
  name: string,
  facilities: readonly Facility[],
  program: () => Command | Promise<Command>,
): LockApplication {
  return {
    name,
    facilities,
    canExtend: true,
    checksOwner: true,
    command: async (redisPort, port) => [...(await program()), String(redisPort), String(port)],
  };
}

export const LOCK_APPLICATIONS: readonly LockApplication[] = [
  ours('redlock', [], () => [process.execPath, `${LOCKS}/node/main.ts`]),
  ours("redis-py's Lock", ['python3'], async () => [
    await limitersInterpreter(),
    `${LOCKS}/python/main.py`,
  ]),
  ours('redsync', ['go'], async () => [await redsyncApplication()]),
];

export const LONG_LOCK_APPLICATIONS: readonly LockApplication[] = [
  {
    ...ours('ShedLock', ['java'], async () => [
      ...(await javaWithLibraries()),
      `${LOCKS}/java/main.java`,
      'shedlock',
    ]),
    checksOwner: false,
  },
  ours("Spring Integration's RedisLockRegistry", ['java'], async () => [
    ...(await javaWithLibraries()),
    `${LOCKS}/java/main.java`,
    'spring-integration',
  ]),
  {
    name: "Laravel's Cache::lock",
    facilities: ['php'],
    canExtend: false,
    checksOwner: true,
    command: phpServer(`${LOCKS}/php/main.php`),
  },
];
