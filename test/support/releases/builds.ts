import * as client from '../../../client/index.ts';
import { programFile } from '../processes/programs.ts';
import type { Version } from '../processes/upgrading-group.ts';
import { buildCommit, type Build } from './commit-build.ts';

/** Version 0.2.0, the oldest from which a group can be upgraded. */
export const FIRST_RELEASE = {
  version: '0.2.0',
  commit: 'cc0cb2e2ab9552b52ddc0e527e1fe619cf457fec',
};

/** Returns the builds of 0.2.0 and of this clone. @throws Error in a clone without the history. */
export async function oldAndNewBuilds(): Promise<Record<Version, Build>> {
  return {
    old: await buildCommit(FIRST_RELEASE.commit),
    new: { server: programFile('server/main.ts'), cli: programFile('server/cli/main.ts'), client },
  };
}
