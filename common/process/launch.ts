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

/**
 * Runs the program again with these flags of Node and with `ALLOCATOR_SETTINGS`, and returns if it
 * already has them. The process keeps its ID and its standard streams. Whatever the user has set in
 * NODE_OPTIONS, on Node's command line or in the environment wins.
 *
 * Call it before the program does anything else, because that is repeated. The program must also work
 * without the settings: Windows cannot replace a process, and inherited files would be closed.
 */
export function relaunchWith(nodeFlags: readonly string[]): void {
  const { argv, argv0, env, execArgv, execPath } = process;
  if (process.platform === 'win32' || argv.some((word) => INHERITED_FILE.test(word))) return;
  const given = new Set([...execArgv, ...(env['NODE_OPTIONS'] ?? '').split(' ')].map(subjectOf));
  const missing = nodeFlags.filter((flag) => !given.has(subjectOf(flag)));
  if (missing.length === 0 && Object.keys(ALLOCATOR_SETTINGS).every((name) => name in env)) return;
  const args = [argv0, ...missing, ...execArgv, ...argv.slice(1)];
  process.execve?.(execPath, args, { ...ALLOCATOR_SETTINGS, ...env });
}

/** Returns what a flag sets, which is the same for `--no-x-y`, `--x_y` and `"--x-y=1"`. */
function subjectOf(flag: string): string {
  const name = flag.replaceAll('_', '-').replaceAll(/^"?--(?:no-)?|[="].*/g, '');
  return YOUNG_GENERATION.test(name) ? 'young-generation' : name;
}
