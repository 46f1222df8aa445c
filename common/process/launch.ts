// V8 and glibc take their settings when a process starts. Node's manual warns that changing V8's flags
// later can cause crashes and data loss, so a program replaces its own process instead.

/** Makes glibc's allocator return freed memory to the system. Other allocators ignore these variables. */
export const ALLOCATOR_SETTINGS = {
  // By default, each compiler thread has an arena that stays as large as its largest compilation.
  MALLOC_ARENA_MAX: '1',
  // Fixed thresholds do not grow with the largest block. Lower ones save a few MiB more, but Node reads
  // each socket into a block of 64 KiB, so they cost throughput.
  MALLOC_MMAP_THRESHOLD_: '131072',
  MALLOC_TRIM_THRESHOLD_: '1048576',
} as const;

/** The flags that size the young generation. V8 aborts on some combinations of them. */
const YOUNG_GENERATION = /^(?:(?:min|max)-semi-space-size|max-heap-size)$/;

/** A file that the shell has opened for the program, as in `<(command)`. */
const INHERITED_FILE = /(?:^|=)\/(?:dev|proc\/self)\/fd\/\d/;

/** Marks the second process. The settings cannot, because glibc drops them for a Node with capabilities. */
const RELAUNCHED = 'RELAUNCHED_WITH_SETTINGS';

/**
 * Runs the program again with these flags of Node and with `ALLOCATOR_SETTINGS`, and returns in that
 * second run. The process keeps its ID and its standard streams. Whatever the user has set in
 * NODE_OPTIONS, on Node's command line or in the environment wins.
 *
 * Call it once, before the program does anything else, because that is repeated. It also returns if the
 * process cannot be replaced, so the program must work without the settings.
 */
export function relaunchWith(nodeFlags: readonly string[]): void {
  const { argv, argv0, env, execArgv, execPath } = process;
  const isRelaunched = RELAUNCHED in env;
  // The program's children need their own relaunch.
  Reflect.deleteProperty(env, RELAUNCHED);
  if (isRelaunched || !canReplaceProcess()) return;
  const given = new Set([...execArgv, ...(env['NODE_OPTIONS'] ?? '').split(' ')].map(subjectOf));
  const missing = nodeFlags.filter((flag) => !given.has(subjectOf(flag)));
  const args = [argv0, ...missing, ...execArgv, ...argv.slice(1)];
  process.execve?.(execPath, args, { ...ALLOCATOR_SETTINGS, ...env, [RELAUNCHED]: 'true' });
}

function canReplaceProcess(): boolean {
  if (process.platform === 'win32') return false;
  if ('permission' in process && !process.permission.has('child')) return false;
  // A replacement closes the channel to a parent that has forked it, and every other inherited file.
  return process.channel === undefined && !process.argv.some((word) => INHERITED_FILE.test(word));
}

/** Returns what a flag sets, regardless of its value, a `no-`, quotes, or underscores for hyphens. */
function subjectOf(flag: string): string {
  const name = flag.replaceAll('_', '-').replaceAll(/^"?--(?:no-)?|[="].*/g, '');
  return YOUNG_GENERATION.test(name) ? 'young-generation' : name;
}
