import { readFileSync } from 'node:fs';
import type * as z from 'zod';
import { camelCase, flagMeta, UsageError, type GivenFlags } from './command-line.ts';
import type { FlagMeta } from './flag-kinds.ts';
import { decodeText } from '../../common/files/decode-text.ts';
import { messageOf } from '../../common/model/error.ts';

const CONFIG_BYTES_MAX = 1 << 20;

/**
 * Reads a YAML file that maps flag names (with hyphens or underscores) to values.
 *
 * @throws UsageError if the file is unreadable, is not a mapping, or has an unknown or repeated flag.
 */
export async function readConfigFile(schema: z.ZodObject, path: string): Promise<GivenFlags> {
  const content = await yamlIn(path);
  if (content === null) return {};
  if (typeof content !== 'object' || Array.isArray(content)) {
    throw new UsageError(`${path}: expected lines such as "port: 8100"`);
  }
  const given: Record<string, string | readonly string[]> = {};
  for (const [written, value] of Object.entries(content)) {
    const name = camelCase(written);
    const meta = flagMeta(schema, name);
    if (meta === undefined || name === 'config') {
      throw new UsageError(`${path}: unknown flag "${written}"; see --help for the names`);
    }
    if (name in given) {
      throw new UsageError(`${path}: "${written}" repeats an earlier flag; remove one of them`);
    }
    given[name] = valueOf(value, meta, `${path}: ${written}`);
  }
  return given;
}

async function yamlIn(path: string): Promise<unknown> {
  // Most servers have no such file, and need not keep the parser in memory.
  const { parseDocument, visit } = await import('yaml');
  // Values stay as they are written, as on the command line. Other schemas would read 007 as 7.
  const document = parseDocument(contentOf(path), { schema: 'failsafe', customTags: ['null'] });
  // A warning means that a part was dropped, such as the unknown tag in `cluster-id: !a`.
  const [problem] = [...document.errors, ...document.warnings];
  if (problem?.code === 'MULTIPLE_DOCS') {
    const line = problem.linePos?.[0].line;
    throw new UsageError(`${path}: line ${line} starts a second YAML document; merge the two`);
  }
  if (problem !== undefined) {
    throw new UsageError(`${path}: not valid YAML: ${problem.message.split('\n')[0] ?? ''}`);
  }
  visit(document, {
    Alias: (_key, { source }) => {
      throw new UsageError(`${path}: YAML reads *${source} as an alias; put the value in quotes`);
    },
  });
  return document.toJS();
}

function contentOf(path: string): string {
  let bytes: Buffer;
  try {
    bytes = readFileSync(path);
  } catch (error) {
    const reason = messageOf(error);
    throw new UsageError(`--config: cannot read ${path} (${reason}); give a readable YAML file`);
  }
  if (bytes.length > CONFIG_BYTES_MAX) {
    throw new UsageError(`--config: ${path} is larger than ${CONFIG_BYTES_MAX} bytes`);
  }
  try {
    // The parser does not end a line at a lone CR, so a comment would hide the rest of the file.
    return decodeText(bytes).replaceAll(/\r\n?/g, '\n');
  } catch (error) {
    throw new UsageError(`--config: cannot use ${path}: ${messageOf(error)}`);
  }
}

function valueOf(value: unknown, meta: FlagMeta, at: string): string | readonly string[] {
  if (meta.kind === 'list') return [value].flat().map((item) => scalar(item, at));
  if (!Array.isArray(value)) return scalar(value, at);
  if (meta.placeholder === 'json') return JSON.stringify(value, withNumericStep);
  if (meta.placeholder.endsWith(',...')) return value.map((item) => scalar(item, at)).join(',');
  throw new UsageError(`${at}: expected one value, not a list`);
}

/** The step is the only number in a sequence rule. Its prefix is text, even if it has only digits. */
function withNumericStep(key: string, value: unknown): unknown {
  return key === 'step' ? Number(value) : value;
}

function scalar(value: unknown, at: string): string {
  if (typeof value === 'string') return value;
  throw new UsageError(`${at}: expected a string, a number, true or false`);
}
