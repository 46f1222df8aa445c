import { credentials, type ServiceError } from '@grpc/grpc-js';
import { OriginMetadata } from '../../../server/ports/grpc/counters/origin.ts';
import {
  AtomicServiceClient,
  MaintenanceServiceService,
  OutcomeDetail,
} from '../../../proto/gen/atomic/v1/atomic.ts';
import { AtomicServiceClient as BraftServiceClient } from '../../../proto/gen/example/atomic.ts';
import {
  AtomicServiceCore,
  type AtomicServiceOptions,
} from '../../../server/atomic/service/service-core.ts';
import { ServedGroups } from '../../../server/ports/grpc/counters/groups.ts';
import {
  createMaintenanceService,
  type MaintainedGroup,
} from '../../../server/ports/grpc/counters/maintenance.ts';
import { AtomicStateMachine } from '../../../server/atomic/state-machine.ts';
import { addServedGroups } from '../../../server/startup/counter-services.ts';
import { systemClock } from '../../../server/raft/clock/clock.ts';
import { GrpcPort } from '../../../server/ports/grpc/listener/grpc-port.ts';
import { DEFAULT_SETTINGS } from '../../../server/atomic/service/desired-settings.ts';
import { leasePort } from '../network/port-lease.ts';
import { FakeAtomicNode, OffsetClock } from './atomic-node.ts';
import { grpcErrorOf } from '../../../server/raft/transport/grpc-status.ts';
import { Calls } from '../../../server/ports/calls/calls.ts';

/** Serves the counter services on a loopback port, backed by a `FakeAtomicNode`. */
export class AtomicGrpc implements AsyncDisposable {
  readonly machine = new AtomicStateMachine();
  readonly node = new FakeAtomicNode(this.machine);
  readonly clock = new OffsetClock();
  readonly core: AtomicServiceCore;
  readonly address: string;
  readonly atomic: AtomicServiceClient;
  readonly braft: BraftServiceClient;
  readonly #server = new GrpcPort({ clock: systemClock });

  private constructor(port: number, options: Partial<AtomicServiceOptions>) {
    const { machine: stateMachine, node, clock } = this;
    stateMachine.state.setSettings({ ...DEFAULT_SETTINGS, ...options.settings });
    node.skipOpening();
    this.core = new AtomicServiceCore({ node, stateMachine, clock, ...options });
    this.address = `127.0.0.1:${port}`;
    this.atomic = new AtomicServiceClient(this.address, credentials.createInsecure());
    this.braft = new BraftServiceClient(this.address, credentials.createInsecure());
  }

  static async start(
    maintained?: Omit<MaintainedGroup, 'service'>,
    options: Partial<AtomicServiceOptions> = {},
  ): Promise<AtomicGrpc> {
    const port = leasePort();
    const rig = new AtomicGrpc(port, options);
    const server = rig.#server;
    const origin = new OriginMetadata(() => rig.node.origin());
    const groups = new ServedGroups(
      new Map([
        [
          'Atomic',
          {
            core: rig.core,
            senderOf: (name: string) => rig.core.serviceOf(name),
            origin,
            calls: new Calls(),
          },
        ],
      ]),
    );
    addServedGroups(server, groups, 4 * (1 << 20));
    if (maintained !== undefined) {
      const maintenance = createMaintenanceService(
        new Map([['Atomic', { ...maintained, service: rig.core }]]),
        grpcErrorOf,
        { hasKeyspace: () => true },
      );
      server.addService(MaintenanceServiceService, maintenance);
    }
    await server.listen('127.0.0.1', port);
    return rig;
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.atomic.close();
    this.braft.close();
    this.core.close();
    return this.#server.close(0);
  }
}

/** Wraps a unary call in a promise. */
export function called<Response>(
  call: (done: (error: ServiceError | null, response: Response) => void) => unknown,
): Promise<Response> {
  return new Promise((resolve, reject) => {
    call((error, response) => {
      if (error === null) resolve(response);
      else reject(error);
    });
  });
}

/** Returns the status code and the outcome trailer of a call that is expected to fail. */
export async function failureOf(
  call: Promise<unknown>,
): Promise<{ readonly code: number; readonly detail: OutcomeDetail | undefined }> {
  try {
    await call;
  } catch (error) {
    const { code, metadata } = error as ServiceError;
    const [bytes] = metadata.get('atomic-outcome-bin');
    const detail = bytes instanceof Buffer ? OutcomeDetail.decode(bytes) : undefined;
    return { code, detail };
  }
  throw new Error('the call did not fail');
}
