// The JSON format of identity.json.
import * as z from 'zod';
import { DEVELOPMENT_DATA } from '../../../../common/files/development-data.ts';
import { RaftError, messageOf } from '../../../../common/model/error.ts';
import { Incarnation, Lineage, LogIndex, Term } from '../../../../common/model/ids.ts';
import { parsePeerId } from '../../../../common/model/peer-id.ts';
import { sealedJson, unsealedJson } from '../../../../common/files/sealed-json.ts';
import { corruptFile } from '../storage-error.ts';
import type { Identity } from './identity-storage.ts';

/** Release 0.1.0 wrote versions 1 and 2. */
const FORMAT_VERSION = 3;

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
const phase = z.enum(['committed', 'closed', 'undoing', 'reopened']);
const planned = z.object({
  planHash,
  from: lineage,
  lastLog,
  phase,
  isReplaced: z.literal(true).exactOptional(),
});
const replacement = z.enum(['staged', 'due']).exactOptional();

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
  prepared: z.object({ voters, term, planHash, lineage, lastLog, replacement }).optional(),
  conflict: z.object({ leader: z.string(), term, entry: lastLog }).exactOptional(),
  followerLeaseMs: z.number().exactOptional(),
});

/** Encodes an identity as JSON with a checksum. */
export function encodeIdentity(identity: Identity): Uint8Array {
  return sealedJson({ formatVersion: FORMAT_VERSION, ...identity });
}

/**
 * Decodes the contents of the identity file at `path`.
 *
 * @throws RaftError EIO if the file is corrupt; EINVAL if it has another format.
 */
export function decodeIdentity(path: string, bytes: Uint8Array): Identity {
  const content = unsealed(path, bytes);
  const { formatVersion } = parsed(path, z.object({ formatVersion: z.int() }), content);
  if (formatVersion !== FORMAT_VERSION) {
    const text = `${path} has format version ${formatVersion}, which this program cannot read`;
    const remedy = formatVersion > FORMAT_VERSION ? 'upgrade it' : DEVELOPMENT_DATA;
    throw new RaftError('EINVAL', `${text}; ${remedy}`);
  }
  const { lineage, reset, supersededBy, prepared, ...required } = parsed(path, fileSchema, content);
  return { ...required, lineage, reset, supersededBy, prepared };
}

function unsealed(path: string, bytes: Uint8Array): unknown {
  try {
    return unsealedJson(new TextDecoder().decode(bytes));
  } catch (cause) {
    const reason = cause instanceof SyntaxError ? 'it is not JSON' : messageOf(cause);
    throw corruptFile(path, reason, cause);
  }
}

function parsed<Content>(path: string, schema: z.ZodType<Content>, content: unknown): Content {
  const { success, data, error } = schema.safeParse(content);
  if (success) return data;
  throw corruptFile(path, `"${String(error.issues[0]?.path[0])}" is missing or invalid`, error);
}
