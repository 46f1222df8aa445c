/** The first version with `zlib.crc32c`. A test compares it with the manifests and the manual. */
export const NODE_VERSION_MIN = '26.14';

/** Returns a message if this version of Node.js is too old for `user`, a program or a library. */
export function nodeVersionProblem(user: string, node = process.versions.node): string | undefined {
  const [major = 0, minor = 0] = node.split('.').map(Number);
  const [majorMin = 0, minorMin = 0] = NODE_VERSION_MIN.split('.').map(Number);
  if (major > majorMin || (major === majorMin && minor >= minorMin)) return undefined;
  return `${user} needs Node ${NODE_VERSION_MIN} or newer; this is Node ${node}`;
}

/** Ends the process with `exitCode` if the running version of Node.js is too old for `program`. */
export function checkNodeVersion(program: string, exitCode: number): void {
  const problem = nodeVersionProblem(program);
  if (problem === undefined) return;
  process.stderr.write(`${problem}\n`);
  process.exit(exitCode);
}
