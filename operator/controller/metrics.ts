import { Counter, Gauge, Histogram, type Registry } from '@prometheus-io/client';
import { createProcessRegistry } from '../../common/process/metrics-registry.ts';
import type { RequestObserver } from './api-transport.ts';
import type { ReconcileMetrics } from './controller.ts';
import type { EventMetrics } from './event-recorder.ts';
import type { ReflectorMetrics } from './reflector.ts';
import type { QueueMetrics } from './work-queue.ts';

const SECONDS = [0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1, 2.5, 5, 10, 30, 60, 300];

/** The metrics of a controller process, under the names that controller-runtime uses. */
export type ControllerMetrics = {
  /** Registry to which the application adds its own metrics. */
  readonly registry: Registry;
  readonly queue: (name: string) => QueueMetrics;
  readonly controller: (name: string) => ReconcileMetrics;
  readonly reflector: (resource: string) => ReflectorMetrics;
  readonly election: (name: string) => { leading(isLeading: boolean): void };
  readonly events: EventMetrics;
  /** `host` is the host part of the API server's address. */
  readonly requests: (host: string) => RequestObserver;
  readonly text: () => Promise<{ readonly contentType: string; readonly body: string }>;
};

export function createControllerMetrics(): ControllerMetrics {
  const registry = createProcessRegistry();
  return {
    registry,
    queue: queueMetrics(registry),
    controller: reconcileMetrics(registry),
    reflector: reflectorMetrics(registry),
    election: electionMetrics(registry),
    events: eventMetrics(registry),
    requests: requestMetrics(registry),
    text: async () => ({ contentType: registry.contentType, body: await registry.metrics() }),
  };
}

/** Returns a function that describes metrics with the labels `labelNames`. */
function labelled<L extends string>(registry: Registry, labelNames: L[]) {
  return (name: string, help: string) => ({ name, help, labelNames, registers: [registry] });
}

function queueMetrics(registry: Registry): ControllerMetrics['queue'] {
  const of = labelled(registry, ['name']);
  const depth = new Gauge(of('workqueue_depth', 'Number of keys waiting in the queue.'));
  const adds = new Counter(of('workqueue_adds_total', 'Keys added.'));
  const retries = new Counter(of('workqueue_retries_total', 'Keys requeued after a failure.'));
  const waited = new Histogram({
    ...of('workqueue_queue_duration_seconds', 'Time that a key waited in the queue.'),
    buckets: SECONDS,
  });
  const worked = new Histogram({
    ...of('workqueue_work_duration_seconds', 'Time spent processing a key.'),
    buckets: SECONDS,
  });
  return (name) => {
    depth.set({ name }, 0);
    adds.inc({ name }, 0);
    retries.inc({ name }, 0);
    return {
      added: (now) => {
        adds.inc({ name });
        depth.set({ name }, now);
      },
      taken: (seconds, now) => {
        waited.observe({ name }, seconds);
        depth.set({ name }, now);
      },
      finished: (seconds) => {
        worked.observe({ name }, seconds);
      },
      retried: () => {
        retries.inc({ name });
      },
    };
  };
}

function reconcileMetrics(registry: Registry): ControllerMetrics['controller'] {
  const of = labelled(registry, ['controller']);
  const ofResult = labelled(registry, ['controller', 'result']);
  const total = new Counter(
    ofResult('controller_runtime_reconcile_total', 'Reconciliations by result.'),
  );
  const errors = new Counter(
    of('controller_runtime_reconcile_errors_total', 'Failed reconciliations.'),
  );
  const active = new Gauge(of('controller_runtime_active_workers', 'Reconciliations in progress.'));
  const time = new Histogram({
    ...of('controller_runtime_reconcile_time_seconds', 'Duration of a reconciliation.'),
    buckets: SECONDS,
  });
  return (controller) => {
    active.set({ controller }, 0);
    errors.inc({ controller }, 0);
    return {
      started: () => {
        active.inc({ controller });
      },
      finished: (result, seconds) => {
        active.dec({ controller });
        time.observe({ controller }, seconds);
        total.inc({ controller, result });
        if (result === 'error' || result === 'timeout') errors.inc({ controller });
      },
    };
  };
}

function reflectorMetrics(registry: Registry): ControllerMetrics['reflector'] {
  const of = labelled(registry, ['resource']);
  const lists = new Counter(of('reflector_lists_total', 'Completed list requests.'));
  const failures = new Counter(of('reflector_failures_total', 'Lists and watches that failed.'));
  const handlers = new Counter(
    of('reflector_handler_failures_total', 'Changes for which a handler threw an error.'),
  );
  return (resource) => {
    for (const count of [lists, failures, handlers]) count.inc({ resource }, 0);
    return {
      listed: () => {
        lists.inc({ resource });
      },
      failed: () => {
        failures.inc({ resource });
      },
      handlerFailed: () => {
        handlers.inc({ resource });
      },
    };
  };
}

function electionMetrics(registry: Registry): ControllerMetrics['election'] {
  const of = labelled(registry, ['name']);
  const master = new Gauge(
    of('leader_election_master_status', '1 while this process is the leader.'),
  );
  return (name) => ({
    leading: (isLeading) => {
      master.set({ name }, Number(isLeading));
    },
  });
}

function eventMetrics(registry: Registry): EventMetrics {
  const of = labelled(registry, []);
  const failed = new Counter(of('event_failures_total', 'Events that could not be sent.'));
  const dropped = new Counter(
    of(
      'event_drops_total',
      'Events dropped by the per-object rate limit or because the send queue was full.',
    ),
  );
  return {
    failed: () => {
      failed.inc();
    },
    dropped: () => {
      dropped.inc();
    },
  };
}

function requestMetrics(registry: Registry): ControllerMetrics['requests'] {
  const of = labelled(registry, ['code', 'method', 'host']);
  const total = new Counter(of('rest_client_requests_total', 'Requests to the API server.'));
  return (host) =>
    ({ method }, code) => {
      total.inc({ code: code === 0 ? '<error>' : String(code), method, host });
    };
}
