import { OK, array, bulk, integer, simple, type Reply } from '../protocol/reply.ts';
import type { Request } from '../protocol/request-parser.ts';
import { argument, integerOf } from './arguments.ts';
import {
  CommandError,
  LimitError,
  type CommandContext,
  type DataCommand,
  type DataCommands,
  type Leader,
  type LeaderPlan,
  type Script,
} from './command.ts';
import { COMPILE_ERROR, DIGEST_LENGTH, NO_SCRIPT, digestOf } from './script-cache.ts';

const SOURCE_BYTES_MAX = 256 * 1_024;
/** Only `no-writes` has a meaning here. */
const SHEBANG_FLAGS: ReadonlySet<string> = new Set([
  'no-writes',
  'allow-oom',
  'allow-stale',
  'no-cluster',
  'allow-cross-slot-keys',
]);

export const SCRIPT_COMMANDS: DataCommands = {
  eval: evalCommand(sentScript, false),
  eval_ro: evalCommand(sentScript, true),
  evalsha: evalCommand(cachedScript, false),
  evalsha_ro: evalCommand(cachedScript, true),
  'script|load': { arity: 3, isDeniedInScripts: true, plan: planLoad },
  'script|exists': { arity: -3, isDeniedInScripts: true, plan: planExists },
  'script|show': { arity: 3, isDeniedInScripts: true, plan: planShow },
  'script|flush': { arity: -2, changesKeyspace: true, isDeniedInScripts: true, plan: planFlush },
  'script|kill': {
    arity: 2,
    isDeniedInScripts: true,
    plan: () => {
      throw new CommandError('NOTBUSY No scripts in execution right now.');
    },
  },
  'script|help': {
    arity: 2,
    isDeniedInScripts: true,
    plan: () =>
      array(
        ['EXISTS <sha1> [<sha1> ...]', 'FLUSH [ASYNC|SYNC]', 'LOAD <script>', 'SHOW <sha1>'].map(
          simple,
        ),
      ),
  },
};

/** How a command names its script. The leader calls `get`, which returns the compiled script. */
type ScriptReference = Omit<LeaderPlan, 'run'> & { readonly get: (leader: Leader) => Script };

function sentScript(source: string, { server: { scripts } }: CommandContext): ScriptReference {
  if (source.length > SOURCE_BYTES_MAX) {
    throw new LimitError(`ERR a script may have at most ${SOURCE_BYTES_MAX} bytes; shorten it`);
  }
  shebangFlagsOf(source);
  return {
    get: (leader) => {
      const script = { source, digest: digestOf(source) };
      leader.compile(script);
      scripts.add(source, script.digest);
      return script;
    },
    // This member can then supply the script to the next leader.
    onReply: (reply) => {
      if (!reply.startsWith(COMPILE_ERROR, 1)) scripts.add(source);
    },
  };
}

function cachedScript(text: string, { server: { scripts } }: CommandContext): ScriptReference {
  if (text.length !== DIGEST_LENGTH) throw new CommandError(NO_SCRIPT);
  const digest = text.toLowerCase();
  return {
    digests: [digest],
    get: () => {
      const source = scripts.get(digest);
      if (source === undefined) throw new CommandError(NO_SCRIPT);
      return { source, digest };
    },
  };
}

function evalCommand(refer: typeof sentScript, isReadOnly: boolean): DataCommand {
  return {
    arity: -3,
    isDeniedInScripts: true,
    plan: (request, context) => {
      const { get, ...reference } = refer(argument(request, 1), context);
      const end = 3 + keyCountOf(request);
      const { protocol } = context;
      const run = (leader: Leader): Reply => {
        const script = get(leader);
        const flags = shebangFlagsOf(script.source);
        if (isReadOnly && flags?.includes('no-writes') === false) {
          throw new CommandError(
            'ERR Can not execute a script with write flag using *_ro command.',
          );
        }
        return leader.runScript({
          script,
          keys: request.slice(3, end),
          parameters: request.slice(end),
          protocol,
          isReadOnly: isReadOnly || flags?.includes('no-writes') === true,
        });
      };
      return { run, ...reference };
    },
  };
}

/** Returns the number of keys of EVAL or a similar command. */
export function keyCountOf(request: Request): number {
  const count = Number(integerOf(argument(request, 2)));
  if (count < 0) throw new CommandError("ERR Number of keys can't be negative");
  if (count <= request.length - 3) return count;
  throw new CommandError("ERR Number of keys can't be greater than number of args");
}

/** Returns the flags in a first line such as `#!lua flags=no-writes`, or undefined without one. */
function shebangFlagsOf(source: string): string[] | undefined {
  if (!source.startsWith('#!')) return undefined;
  const end = source.indexOf('\n');
  if (end === -1) throw new CommandError('ERR Invalid script shebang');
  const [engine = '', ...options] = source.slice(2, end).trim().split(/\s+/);
  if (engine.toLowerCase() !== 'lua') {
    throw new CommandError(`ERR Could not find scripting engine '${engine}'`);
  }
  return options.flatMap((option) => {
    if (!option.startsWith('flags=')) {
      throw new CommandError(`ERR Unknown lua shebang option: ${option}`);
    }
    const flags = option
      .slice('flags='.length)
      .split(',')
      .filter((flag) => flag !== '');
    const unknown = flags.find((flag) => !SHEBANG_FLAGS.has(flag));
    if (unknown === undefined) return flags;
    throw new CommandError(`ERR Unexpected flag in script shebang: ${unknown}`);
  });
}

function planLoad(request: Request, context: CommandContext): LeaderPlan {
  const { get, ...reference } = sentScript(argument(request, 2), context);
  return { run: (leader) => bulk(get(leader).digest), ...reference };
}

function planShow(request: Request, context: CommandContext): LeaderPlan {
  const { get, ...reference } = cachedScript(argument(request, 2), context);
  return { run: (leader) => bulk(get(leader).source), ...reference };
}

function planExists(request: Request, { server: { scripts } }: CommandContext): LeaderPlan {
  const digests = request.slice(2).map((digest) => digest.toLowerCase());
  const run = (): Reply =>
    array(digests.map((digest) => integer(scripts.get(digest) === undefined ? 0 : 1)));
  return { run, digests };
}

/** Empties the caches of the leader and of the connection's member. */
function planFlush(request: Request, { server: { scripts } }: CommandContext): LeaderPlan {
  const mode = request[2]?.toLowerCase() ?? 'sync';
  if (request.length > 3 || (mode !== 'sync' && mode !== 'async')) {
    throw new CommandError('ERR SCRIPT FLUSH only support SYNC|ASYNC option');
  }
  const flush = (): Reply => {
    scripts.clear();
    return OK;
  };
  return { run: flush, onReply: flush };
}
