// The JSON format of identity.json.
import * as z from 'zod';
import { RaftError } from '../../../../proto/model/error.ts';
import { Incarnation, Lineage, LogIndex, Term } from '../../../../proto/model/ids.ts';
import { parsePeerId } from '../../../../proto/model/peer-id.ts';
import { jsonChecksum, sealedJson } from '../../../../proto/model/sealed-json.ts';
import { corruptFile } from '../storage-error.ts';
import type { Identity } from './identity-storage.ts';

const FORMAT_VERSION_MAX = 2;

const term = z.int().nonnegative().transform(Term);
const lineage = z.string().min(1).transform(Lineage);
const planHash = z.string().min(1);
const lastLog = z.object({ term, index: z.int().nonnegative().transform(LogIndex) });
const voters = z.array(
  z.string().transform((text, context) => {
    const parsed = parsePeerId(text);
    if (parsed.ok) return parsed.peer;
    context.addIssue(parsed.reason);
    return z.NEVER;
  }),
);
// Files from before resets had phases describe a committed reset.
const phase = z.enum(['committed', 'closed', 'undoing', 'reopened']).default('committed');
const planned = z.object({ planHash, from: lineage, lastLog, phase });

const fileSchema = z.object({
  clusterId: z.string(),
  group: z.string(),
  peer: z.string(),
  incarnation: z.string().transform(Incarnation),
  lineage: z.string().transform(Lineage).optional(),
  bound: z.boolean(),
  joined: z.boolean(),
  reset: z.object({ voters, term, planned: planned.exactOptional() }).optional(),
  supersededBy: z.string().transform(Lineage).optional(),
  prepared: z.object({ voters, term, planHash, lineage, lastLog }).optional(),
  conflict: z.object({ leader: z.string(), term, entry: lastLog }).exactOptional(),
  // The follower lease in milliseconds. Existing files use this key.
  loyalMs: z.number().optional(),
  formatVersion: z.number(),
});

/** Encodes an identity as JSON with a checksum. */
export function encodeIdentity({ followerLeaseMs, ...fields }: Identity): Uint8Array {
  return sealedJson({ ...fields, loyalMs: followerLeaseMs });
}

/**
 * Decodes the contents of the identity file at `path`.
 *
 * @throws RaftError EIO if the file is corrupt; EINVAL if a newer version wrote it.
 */
export function decodeIdentity(path: string, bytes: Uint8Array): Identity {
  const { crc32c: checksum, ...content } = parseObject(path, bytes);
  if (checksum !== undefined && checksum !== jsonChecksum(content)) {
    throw corruptFile(path, 'its checksum does not match');
  }
  checkFormatVersion(path, content['formatVersion']);
  // The earliest files have no checksum. There an unknown key may be a corrupt "crc32c".
  const unknown = Object.keys(content).find((name) => !Object.hasOwn(fileSchema.shape, name));
  if (checksum === undefined && unknown !== undefined) {
    throw corruptFile(path, `"${unknown}" is an unknown field`);
  }
  const parsed = fileSchema.safeParse(content);
  if (!parsed.success) {
    const field = String(parsed.error.issues[0]?.path[0]);
    throw corruptFile(path, `"${field}" is missing or invalid`, parsed.error);
  }
  const { loyalMs, lineage, reset, supersededBy, prepared, ...required } = parsed.data;
  return {
    ...required,
    lineage,
    reset,
    supersededBy,
    prepared,
    ...(loyalMs !== undefined && { followerLeaseMs: loyalMs }),
  };
}

/** Reset state needs format 2: a version that ignored it would use the old configuration. */
export function formatVersionFor({ reset, prepared, supersededBy }: Identity): number {
  const isPlain = [reset, prepared, supersededBy].every((one) => one === undefined);
  return isPlain ? 1 : FORMAT_VERSION_MAX;
}

function parseObject(path: string, bytes: Uint8Array): Record<string, unknown> {
  try {
    return z.looseObject({}).parse(JSON.parse(new TextDecoder().decode(bytes)));
  } catch (cause) {
    throw corruptFile(path, 'it is not JSON', cause);
  }
}

function checkFormatVersion(path: string, formatVersion: unknown): void {
  if (typeof formatVersion !== 'number' || formatVersion <= FORMAT_VERSION_MAX) return;
  throw new RaftError(
    'EINVAL',
    `${path} has format version ${formatVersion}, which this program cannot read; upgrade it`,
  );
}
