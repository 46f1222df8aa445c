// The clients that tls-callers.ts runs.
import { packageVersion } from '../../../common/process/version.ts';
import {
  goClientDriver,
  pythonClientInterpreter,
  pythonDriver,
  releasedPackages,
  type Command,
} from '../../languages/programs.ts';
import { buildCommit, sourcesOf } from '../../support/releases/commit-build.ts';
import type { Release } from '../../support/releases/releases.ts';

/** The Go client, and the two clients of the Python package. */
export const PACKAGE_CLIENTS = ['go', 'blocking', 'asyncio'] as const;

/** The clients of one version. */
export type ClientBuilds = {
  readonly version: string;
  /** The entry point of the JavaScript client. */
  readonly module: string;
  readonly drivers: Readonly<Record<(typeof PACKAGE_CLIENTS)[number], Command>>;
};

export async function buildCurrentClients(): Promise<ClientBuilds> {
  const [go, python] = [await goClientDriver(), await pythonClientInterpreter()];
  const drivers = driversIn('.', { go, python });
  return { version: packageVersion(), module: 'client/index.ts', drivers };
}

/** The drivers are those of the release too, as an application of that time would be. */
export async function buildReleasedClients({ version, commit }: Release): Promise<ClientBuilds> {
  const root = await sourcesOf(commit);
  const drivers = driversIn(root, await releasedPackages(version, root));
  return { version, module: (await buildCommit(commit)).clientModule, drivers };
}

function driversIn(
  root: string,
  { go, python }: Readonly<Record<'go' | 'python', string>>,
): ClientBuilds['drivers'] {
  return {
    go: [go],
    blocking: pythonDriver(python, 'blocking', root),
    asyncio: pythonDriver(python, 'asyncio', root),
  };
}
