import type { Clock } from '../../raft/index.ts';
import type { ResultColumns } from '../state/results.ts';
import type { Admission } from './admission.ts';
import type { DeadlineSweep } from './deadlines.ts';
import type { Failure } from '../grpc/failure.ts';
import type { ServiceNode } from './service-node.ts';
import type { AtomicStateMachine } from '../state-machine.ts';

/** One batch from one client. Either `succeeded` or `failed` is called, exactly once. */
export type BatchRequest = {
  /** Milliseconds on the service's clock. */
  readonly deadline: number;
  readonly succeeded: (results: ResultColumns) => void;
  readonly failed: (failure: Failure) => void;
};

/** Dependencies shared by the read and write batchers. */
export type BatcherDependencies = {
  readonly node: ServiceNode;
  readonly stateMachine: AtomicStateMachine;
  readonly clock: Clock;
  readonly admission: Admission;
  readonly deadlines: DeadlineSweep;
  readonly leader: () => string | undefined;
  readonly onLatency?: (durationMs: number, operations: number) => void;
};
