import type { Agent } from 'node:http';
import { env, getBuiltinModule } from 'node:process';
import type { PutObjectRequest, S3 } from '@aws-sdk/client-s3';
import type { FailureReason } from '../../common/backup/job-result.ts';
import { systemErrorCode } from '../../common/model/error.ts';
import { BackupError } from './backup-error.ts';
import { adaptWrites } from './s3-dialect.ts';
import { failureText, httpStatusOf, isNotImplemented, s3ErrorCode } from './s3-response.ts';

export type S3Options = {
  /** URL of an S3-compatible service. Default: AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL, or Amazon S3. */
  readonly endpoint?: string | undefined;
  /** Default: AWS_REGION, or us-east-1. */
  readonly region?: string | undefined;
  /** The server-side encryption that every write requests. Default: that of the bucket. */
  readonly encryption?: 'AES256' | 'aws:kms' | undefined;
  /** The ID, ARN or alias of the key for `aws:kms`. Default: the key that the service manages. */
  readonly kmsKeyId?: string | undefined;
  /** Fails an attempt of a request after this many milliseconds without traffic. */
  readonly idleTimeoutMs?: number | undefined;
  /** Maximum keys in one page of a listing. Default: 1,000. */
  readonly pageKeys?: number;
  /** Interrupts reads and writes, but not the cleanup that follows. */
  readonly signal?: AbortSignal | undefined;
};

/** A client for one bucket. */
export type S3Connection = {
  readonly s3: S3;
  readonly bucket: string;
  /** Identifies the service in messages. */
  readonly service: string;
  /** The parameters of every request that creates an object. */
  readonly encryption: Pick<PutObjectRequest, 'ServerSideEncryption' | 'SSEKMSKeyId'>;
  readonly pageKeys: number | undefined;
  readonly signal: AbortSignal | undefined;
};

const DEFAULT_REGION = 'us-east-1';
const CONNECT_TIMEOUT_MS = 10_000;
const IDLE_TIMEOUT_MS = 30_000;

const CHECK_CREDENTIALS = 'check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY';
const CHECK_KEY = 'check that the KMS key exists and is enabled';

type Diagnosis = readonly [reason: FailureReason, remedy: string];

/** By the error code of S3, or the name of the SDK's error. */
const DIAGNOSES: Readonly<Record<string, Diagnosis>> = {
  CredentialsProviderError: [
    'AccessDenied',
    'set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or give the service account a role',
  ],
  InvalidAccessKeyId: ['AccessDenied', CHECK_CREDENTIALS],
  SignatureDoesNotMatch: ['AccessDenied', CHECK_CREDENTIALS],
  InvalidToken: ['AccessDenied', 'check AWS_SESSION_TOKEN'],
  ExpiredToken: ['AccessDenied', 'renew the credentials'],
  RequestTimeTooSkewed: ['AccessDenied', 'correct the clock of this machine'],
  AuthorizationHeaderMalformed: ['AccessDenied', 'check the region and the credentials'],
  InvalidObjectState: ['AccessDenied', 'the object is archived; restore it in S3 first'],
  'KMS.DisabledException': ['AccessDenied', CHECK_KEY],
  'KMS.KMSInvalidStateException': ['AccessDenied', CHECK_KEY],
  'KMS.NotFoundException': ['AccessDenied', CHECK_KEY],
  PermanentRedirect: ['NotFound', 'check the region of the bucket'],
  NoSuchBucket: ['NotFound', 'create the bucket or correct its name'],
  PreconditionFailed: ['TargetNotEmpty', 'the object exists; choose a new or empty prefix'],
};

/**
 * Creates a client with the SDK's credential chain. The caller destroys `s3`.
 *
 * @throws Error if the endpoint is not an HTTP URL, or a key is given without `aws:kms`.
 */
export async function connectToS3(bucket: string, options: S3Options): Promise<S3Connection> {
  const { idleTimeoutMs = IDLE_TIMEOUT_MS, pageKeys, signal } = options;
  const endpoint = firstSet(options.endpoint, env['AWS_ENDPOINT_URL_S3'], env['AWS_ENDPOINT_URL']);
  const region = firstSet(options.region, env['AWS_REGION'], env['AWS_DEFAULT_REGION']);
  if (endpoint !== undefined) checkEndpoint(endpoint);
  const encryption = encryptionOf(options);
  // Loaded on demand, because the SDK would slow down the start of every other command.
  const { S3 } = await import('@aws-sdk/client-s3');
  const s3 = new S3({
    region: region ?? DEFAULT_REGION,
    followRegionRedirects: true,
    requestHandler: {
      connectionTimeout: Math.min(CONNECT_TIMEOUT_MS, idleTimeoutMs),
      socketTimeout: idleTimeoutMs,
      ...proxyAgents(),
    },
    // The manifest has checksums of its own, because not every service returns any.
    responseChecksumValidation: 'WHEN_REQUIRED',
    ...(endpoint !== undefined && {
      endpoint,
      forcePathStyle: true,
      requestChecksumCalculation: 'WHEN_REQUIRED',
    }),
  });
  adaptWrites(s3);
  return { s3, bucket, service: endpoint ?? 'Amazon S3', encryption, pageKeys, signal };
}

function encryptionOf({ encryption, kmsKeyId }: S3Options): S3Connection['encryption'] {
  if (kmsKeyId !== undefined && encryption !== 'aws:kms') {
    throw new Error('--s3-kms-key-id requires --s3-encryption=aws:kms');
  }
  return { ServerSideEncryption: encryption, SSEKMSKeyId: kmsKeyId };
}

/** Returns agents that follow HTTP_PROXY, HTTPS_PROXY and NO_PROXY, which the SDK's own ignore. */
function proxyAgents(): { readonly httpAgent?: Agent; readonly httpsAgent?: Agent } {
  // An import of node:http would make every command load Node's WebSocket client.
  const { Agent: HttpAgent } = getBuiltinModule('node:http');
  const { Agent: HttpsAgent } = getBuiltinModule('node:https');
  if (!Object.keys(env).some((name) => /^https?_proxy$/i.test(name))) return {};
  const options = { keepAlive: true, proxyEnv: env };
  return { httpAgent: new HttpAgent(options), httpsAgent: new HttpsAgent(options) };
}

/** Explains the failure of a request. `action` completes "cannot ...". */
export function s3Failure({ service }: S3Connection, action: string, cause: unknown): BackupError {
  const [reason, remedy] = DIAGNOSES[s3ErrorCode(cause)] ?? diagnosisOf(cause);
  const text = `cannot ${action} at ${service} (${failureText(cause)}); ${remedy}`;
  return new BackupError(reason, text, { cause });
}

function diagnosisOf(error: unknown): Diagnosis {
  const status = httpStatusOf(error) ?? 0;
  if (status === 401 || status === 403) {
    const remedy = 'check the credentials and their permissions for this bucket';
    return ['AccessDenied', `${remedy}, and whether its policy requires an encryption or a key`];
  }
  if (systemErrorCode(error) === 'ERR_INVALID_CHAR') {
    return ['AccessDenied', 'remove the line break from the credentials'];
  }
  if (/CERT|UNABLE_TO_VERIFY/.test(systemErrorCode(error))) {
    const remedy = 'check its certificate; name a private CA in NODE_EXTRA_CA_CERTS';
    return ['StorageUnavailable', `${remedy}, or on Kubernetes in ca.crt of the Secret`];
  }
  if (isNotImplemented(error)) {
    return [
      'StorageUnavailable',
      'the service lacks a feature; check the encryption settings, or use another store',
    ];
  }
  if (status >= 500 || status === 429) {
    return ['StorageUnavailable', 'check the health, the load and the free space of the service'];
  }
  if (status >= 300 && s3ErrorCode(error) !== 'RequestTimeout') {
    return [
      'StorageUnavailable',
      'the service rejected the request; check the endpoint and the settings of the bucket',
    ];
  }
  return ['StorageUnavailable', 'check the endpoint, the network and the health of the service'];
}

function checkEndpoint(endpoint: string): void {
  // The message omits the value, which might hold a password.
  if (/^https?:\/\/[^@]+$/.test(endpoint) && URL.canParse(endpoint)) return;
  throw new Error(
    'the S3 endpoint is invalid; give a URL such as https://HOST:PORT, without a user',
  );
}

function firstSet(...values: readonly (string | undefined)[]): string | undefined {
  return values.find((value) => value !== undefined && value !== '');
}
