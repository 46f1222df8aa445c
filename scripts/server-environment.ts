/**
 * Environment variables that make glibc's allocator return freed memory to the system. glibc reads
 * them only when a process starts, so whatever starts a server must set them. Other allocators
 * ignore them. deploy/Dockerfile and docs/guides/servers.md repeat them, and a test compares them.
 */
export const SERVER_ENVIRONMENT: Readonly<Record<string, string>> = {
  // By default, each compiler thread has an arena that stays as large as its largest compilation.
  MALLOC_ARENA_MAX: '1',
  // Fixed thresholds do not grow with the largest block. Lower ones save a few MiB more, but Node reads
  // each socket into a block of 64 KiB, so they cost throughput.
  MALLOC_MMAP_THRESHOLD_: '131072',
  MALLOC_TRIM_THRESHOLD_: '1048576',
};

/** `SERVER_ENVIRONMENT` as `NAME=value` strings, which need no quotes in a shell. */
export const SERVER_ASSIGNMENTS: readonly string[] = Object.entries(SERVER_ENVIRONMENT).map(
  ([name, value]) => `${name}=${value}`,
);
