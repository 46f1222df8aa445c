import type { SourceMutant } from '../../../support/source-mutant.ts';

/** A condition of docs/design/raft.md#reads. `check` must pass, and must fail with the mutant. */
export type Condition = {
  readonly name: string;
  readonly mutant: SourceMutant;
  readonly check: () => void | Promise<void>;
};
