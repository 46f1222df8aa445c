import { z } from 'zod';
import { messageOf } from '../common/model/error.ts';
import type { Logger } from '../common/logging/logger.ts';
import { pause } from '../common/scheduling/pause.ts';
import { ATOMIC_CLUSTER } from './api/atomic-cluster.ts';
import { CUSTOM_RESOURCES, revisionOfTitle } from './api/definitions/custom-resources.ts';
import { SCHEMA } from './api/definitions/schema-revision.ts';
import type { ApiClient } from './controller/api-client.ts';
import { ApiError } from './controller/api-error.ts';
import { unlessAborted, type Clock } from './controller/clock.ts';
import type { HealthCheck } from './controller/health-server.ts';
import { apiVersionOf } from './controller/kubernetes-object.ts';
import type { Source } from './controller/manager.ts';

const RETRY_MS = 2_000;

/** Every user may read this, whereas reading a CRD requires a ClusterRole. */
const OPENAPI_PATH = `/openapi/v3/apis/${apiVersionOf(ATOMIC_CLUSTER)}`;

const REMEDY = 'apply crd.yaml of this version, or upgrade the chart with crds.enabled=true';

const documentSchema = z.object({
  components: z.object({
    schemas: z.record(z.string(), z.object({ title: z.string().optional() })),
  }),
});

type SchemaCheckOptions = {
  readonly api: Pick<ApiClient, 'request'>;
  readonly clock: Clock;
  readonly logger: Logger;
};

/**
 * Keeps the operator from starting while a CRD is older than its own. The API server would drop the
 * newer status fields, in which the operator records its progress.
 */
export class SchemaCheck implements Source, HealthCheck {
  readonly name = 'schema check';
  readonly #options: SchemaCheckOptions;
  readonly #passed = Promise.withResolvers<undefined>();
  #problem: string | undefined = 'the CRDs have not been checked yet';

  constructor(options: SchemaCheckOptions) {
    this.#options = options;
  }

  /** Resolves when the check has passed. */
  get synced(): Promise<void> {
    return this.#passed.promise;
  }

  /** Returns why the check has not passed, with the remedy, or undefined if it has. */
  problem(): string | undefined {
    return this.#problem;
  }

  /** Repeats the check until it passes. Resolves when `signal` is aborted. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#options;
    while (!signal.aborted) {
      const before = this.#problem;
      this.#problem = await this.#check();
      if (this.#problem === undefined) {
        this.#passed.resolve(undefined);
        break;
      }
      if (this.#problem !== before) logger.warn('waiting for the CRDs', { reason: this.#problem });
      await pause(clock, RETRY_MS, signal);
    }
    await unlessAborted(new Promise(() => undefined), signal);
  }

  async #check(): Promise<string | undefined> {
    const { api, logger } = this.#options;
    try {
      const document = await api.request<unknown>({ method: 'GET', path: OPENAPI_PATH });
      return outdatedSchema(documentSchema.parse(document));
    } catch (error) {
      const code = error instanceof ApiError ? error.code : undefined;
      if (code === 404) return `the CRDs are not installed: ${REMEDY}`;
      if (code !== 403) return `cannot read ${OPENAPI_PATH}: ${messageOf(error)}`;
      logger.warn('the revision of the CRDs is not checked', { error: messageOf(error) });
      return undefined;
    }
  }
}

function outdatedSchema({ components }: z.output<typeof documentSchema>): string | undefined {
  for (const { group, version, kind } of CUSTOM_RESOURCES) {
    const name = [...group.split('.').reverse(), version, kind].join('.');
    const schema = components.schemas[name];
    if (schema === undefined) return `the CRD of ${kind} is not installed: ${REMEDY}`;
    const revision = revisionOfTitle(schema.title);
    if (revision < SCHEMA.revision) {
      return (
        `the CRD of ${kind} has schema revision ${revision}, but this operator requires ` +
        `${SCHEMA.revision}: ${REMEDY}`
      );
    }
  }
  return undefined;
}
