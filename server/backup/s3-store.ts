import { randomUUID } from 'node:crypto';
import { Readable } from 'node:stream';
import { setTimeout } from 'node:timers/promises';
import type { ListObjectsV2Request } from '@aws-sdk/client-s3';
import { MANIFEST_FILE } from '../../common/backup/manifest.ts';
import { RESEND_BACKOFF } from '../../common/session/retry.ts';
import { backoffMs } from '../../common/scheduling/backoff.ts';
import { BackupError, checkEmpty, checkNotInterrupted } from './backup-error.ts';
import { connectToS3, s3Failure, type S3Connection, type S3Options } from './s3-connection.ts';
import { s3ErrorCode } from './s3-response.ts';
import {
  backOff,
  type BackupFolder,
  type BackupWriter,
  type ByteStream,
  type FolderListing,
} from './store.ts';

/** S3 allows 10,000 parts, so a file may have 78 GiB. */
const PART_BYTES = 8 << 20;
/** With the part size, this limits the memory of an upload. */
const PARTS_IN_FLIGHT_MAX = 2;
/** The object metadata that tells which writer created an object. */
const WRITER_METADATA = 'atomicraft-writer';
/** What Amazon S3 and SeaweedFS return while another writer creates the same object. */
const RACE_ERRORS = ['ConditionalRequestConflict', 'InternalError'];
const RACE_ATTEMPTS_MAX = 8;

/**
 * Connects to `s3://BUCKET/PREFIX`.
 *
 * @throws BackupError unless the bucket exists and can be listed.
 */
export async function openS3Folder(
  url: string,
  options: S3Options,
): Promise<Disposable & { readonly folder: BackupFolder }> {
  const [bucket = '', ...names] = url.slice('s3://'.length).replace(/\/$/, '').split('/');
  if (!/^[\w.-]{3,255}$/.test(bucket) || names.some((name) => ['', '.', '..'].includes(name))) {
    throw new Error(`${url} is invalid; give s3://BUCKET/PREFIX, without "//", "." or ".."`);
  }
  const connection = await connectToS3(bucket, options);
  const close = (): void => {
    connection.s3.destroy();
  };
  const folder = new S3Folder(connection, names.map((name) => `${name}/`).join(''));
  try {
    await folder.checkBucket();
  } catch (error) {
    close();
    throw error;
  }
  return { folder, [Symbol.dispose]: close };
}

class S3Folder implements BackupFolder {
  readonly location: string;
  readonly #connection: S3Connection;
  /** Empty, or ends with a slash. */
  readonly #prefix: string;

  constructor(connection: S3Connection, prefix: string) {
    this.location = `s3://${connection.bucket}/${prefix}`.slice(0, -1);
    this.#connection = connection;
    this.#prefix = prefix;
  }

  /**
   * Some services create a mistyped bucket on the first upload. Unlike HeadBucket, a listing names
   * the cause of a failure, and works with a policy that is limited to the prefix.
   */
  async checkBucket(): Promise<void> {
    const { s3, bucket: Bucket } = this.#connection;
    const input = { Bucket, Prefix: this.#prefix, Delimiter: '/', MaxKeys: 1 };
    await this.#request(`list ${this.location}`, async (options) => {
      const { Name, IsTruncated } = await s3.listObjectsV2(input, options);
      // The SDK takes any well-formed page of a web server for an empty listing.
      if (Name === undefined && IsTruncated === undefined) throw new Error('not an S3 response');
    });
  }

  child(name: string): BackupFolder {
    return new S3Folder(this.#connection, `${this.#prefix}${name}/`);
  }

  async *read(name: string): AsyncGenerator<Uint8Array> {
    const { s3, bucket: Bucket, signal } = this.#connection;
    const url = `${this.location}/${name}`;
    try {
      const { Body } = await s3.getObject({ Bucket, Key: this.#prefix + name }, abortOn(signal));
      if (!(Body instanceof Readable)) throw new Error('the response has no body');
      yield* Body as AsyncIterable<Uint8Array>;
    } catch (cause) {
      checkNotInterrupted(signal);
      if (s3ErrorCode(cause) !== 'NoSuchKey')
        throw s3Failure(this.#connection, `read ${url}`, cause);
      throw new BackupError('NotFound', `${url} is missing`, { cause });
    }
  }

  /** Pages by continuation token and sorts, because not every service lists keys in order. */
  async list(): Promise<FolderListing> {
    const { s3, bucket: Bucket, pageKeys: MaxKeys } = this.#connection;
    const Prefix = this.#prefix;
    const files = new Set<string>();
    const folders = new Set<string>();
    const isListed = (name: string): boolean => files.has(name) || folders.has(name);
    let cursor: Cursor | undefined = {};
    do {
      const input: ListObjectsV2Request = { Bucket, Prefix, Delimiter: '/', MaxKeys, ...cursor };
      const page = await this.#request(`list ${this.location}`, (options) =>
        s3.listObjectsV2(input, options),
      );
      for (const { Key = '' } of page.Contents ?? []) files.add(Key.slice(Prefix.length));
      for (const { Prefix: path = '' } of page.CommonPrefixes ?? []) {
        folders.add(path.slice(Prefix.length, -1));
      }
      const token = page.IsTruncated === true ? page.NextContinuationToken : undefined;
      cursor = token === undefined ? undefined : cursorOf(token, Prefix, isListed);
    } while (cursor !== undefined);
    // Consoles represent a folder by an object with the name of its prefix.
    files.delete('');
    return { files: [...files].sort(), folders: [...folders].sort() };
  }

  async openWriter(): Promise<BackupWriter> {
    const { files, folders } = await this.list();
    checkEmpty(this.location, [...files, ...folders]);
    return new S3Writer(this.#connection, this.#prefix, this);
  }

  createFile(name: string, bytes: Uint8Array): Promise<boolean> {
    return new S3Writer(this.#connection, this.#prefix, this).create(name, bytes);
  }

  backOff(losses: number): Promise<void> {
    return backOff(losses, this.#connection.signal);
  }

  async deleteFile(name: string): Promise<void> {
    const { s3, bucket: Bucket } = this.#connection;
    await this.#request(`delete ${this.location}/${name}`, (options) =>
      s3.deleteObject({ Bucket, Key: this.#prefix + name }, options),
    );
  }

  /** A prefix disappears with its last object. */
  deleteIfEmpty(): Promise<void> {
    return Promise.resolve();
  }

  /** Handles one page of 1,000 uploads; the next call continues. */
  async abortUploads(isSelected: (child: string) => boolean): Promise<void> {
    const { s3, bucket: Bucket } = this.#connection;
    const Prefix = this.#prefix;
    await this.#request(`abort unfinished uploads in ${this.location}`, async (options) => {
      const { Uploads = [] } = await s3.listMultipartUploads({ Bucket, Prefix }, options);
      for (const { Key = '', UploadId } of Uploads) {
        const [child = ''] = Key.slice(Prefix.length).split('/');
        if (!Key.startsWith(Prefix) || !isSelected(child)) continue;
        await s3.abortMultipartUpload({ Bucket, Key, UploadId }, options);
      }
    });
  }

  async #request<T>(action: string, send: (options: RequestOptions) => Promise<T>): Promise<T> {
    const { signal } = this.#connection;
    try {
      return await send(abortOn(signal));
    } catch (cause) {
      checkNotInterrupted(signal);
      throw s3Failure(this.#connection, action, cause);
    }
  }
}

class S3Writer implements BackupWriter {
  readonly location: string;
  readonly read: BackupWriter['read'];
  readonly #connection: S3Connection;
  readonly #prefix: string;
  readonly #id = randomUUID();
  /** The keys that `discard` deletes. */
  #created: string[] = [];

  constructor(connection: S3Connection, prefix: string, folder: BackupFolder) {
    this.location = folder.location;
    this.read = (name) => folder.read(name);
    this.#connection = connection;
    this.#prefix = prefix;
  }

  async write(name: string, bytes: ByteStream): Promise<void> {
    await this.#upload(name, bytes);
    this.#created.push(this.#prefix + name);
  }

  async commit(manifest: Uint8Array): Promise<void> {
    checkNotInterrupted(this.#connection.signal);
    // A request that has timed out may still store the manifest, so its files must stay.
    this.#created = [];
    await this.#upload(MANIFEST_FILE, [manifest]);
  }

  /** Implements `BackupFolder.createFile`. */
  async create(name: string, bytes: Uint8Array): Promise<boolean> {
    for (let attempts = 1; ; attempts++) {
      try {
        await this.#upload(name, [bytes]);
        return true;
      } catch (error) {
        const code = s3ErrorCode(error instanceof BackupError ? error.cause : undefined);
        if (code === 'PreconditionFailed') return false;
        if (!RACE_ERRORS.includes(code) || attempts === RACE_ATTEMPTS_MAX) throw error;
        await setTimeout(10 * backoffMs(RESEND_BACKOFF, attempts, Math.random()));
      }
    }
  }

  async discard(): Promise<void> {
    const { s3, bucket: Bucket } = this.#connection;
    for (const Key of this.#created) await s3.deleteObject({ Bucket, Key }).catch(() => undefined);
  }

  /**
   * A failure of the body stops the upload. `Upload.abort` is not used, because `done` then rejects
   * while parts are still being sent, and the process would exit before they are removed.
   */
  async #upload(name: string, bytes: ByteStream | readonly Uint8Array[]): Promise<void> {
    const { s3, bucket: Bucket, encryption, signal } = this.#connection;
    const { Upload } = await import('@aws-sdk/lib-storage');
    const Key = this.#prefix + name;
    let bodyError: unknown;
    async function* chunks(): AsyncGenerator<Uint8Array> {
      try {
        for await (const chunk of bytes) {
          checkNotInterrupted(signal);
          yield chunk;
        }
      } catch (error) {
        bodyError = error;
        throw error;
      }
    }
    const Body = Readable.from(chunks(), { highWaterMark: 1 });
    const Metadata = { [WRITER_METADATA]: this.#id };
    const upload = new Upload({
      client: s3,
      params: { Bucket, Key, Body, IfNoneMatch: '*', Metadata, ...encryption },
      partSize: PART_BYTES,
      queueSize: PARTS_IN_FLIGHT_MAX,
      // The library would report a failure to remove the parts instead of the cause.
      leavePartsOnError: true,
    });
    try {
      await upload.done();
    } catch (cause) {
      const { uploadId: UploadId } = upload;
      if (UploadId !== undefined) {
        await s3.abortMultipartUpload({ Bucket, Key, UploadId }).catch(() => undefined);
      }
      if (cause === bodyError) throw cause;
      if (await this.#isRepeatedRequest(Key, cause)) return;
      throw s3Failure(this.#connection, `write ${this.location}/${name}`, cause);
    }
  }

  /** The SDK repeats a request whose response was lost, and S3 then rejects the repetition. */
  async #isRepeatedRequest(Key: string, error: unknown): Promise<boolean> {
    if (!['PreconditionFailed', 'NoSuchUpload'].includes(s3ErrorCode(error))) return false;
    const { s3, bucket: Bucket } = this.#connection;
    const object = await s3.headObject({ Bucket, Key }).catch(() => undefined);
    return object?.Metadata?.[WRITER_METADATA] === this.#id;
  }
}

type Cursor = Pick<ListObjectsV2Request, 'ContinuationToken' | 'StartAfter'>;

/**
 * Returns how to request the next page. A token of SeaweedFS 4.09 is the last key with its folder
 * repeated, and would skip keys.
 */
function cursorOf(token: string, prefix: string, isListed: (name: string) => boolean): Cursor {
  const repeated = `${prefix}${prefix.split('/').at(-2) ?? ''}/`;
  const name = token.slice(repeated.length).replace(/\/$/, '');
  const isFaulty = token.startsWith(repeated) && name !== '' && isListed(name);
  return isFaulty ? { StartAfter: prefix + name } : { ContinuationToken: token };
}

type RequestOptions = { readonly abortSignal?: AbortSignal };

function abortOn(signal: AbortSignal | undefined): RequestOptions {
  return signal === undefined ? {} : { abortSignal: signal };
}
