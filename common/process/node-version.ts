const MAJOR_MIN = 22;
const MINOR_MIN = 19;

/** Ends the process with `exitCode` if the running version of Node.js is too old for `program`. */
export function checkNodeVersion(program: string, exitCode: number): void {
  const { node } = process.versions;
  const [major = 0, minor = 0] = node.split('.').map(Number);
  if (major > MAJOR_MIN || (major === MAJOR_MIN && minor >= MINOR_MIN)) return;
  const needed = `${MAJOR_MIN}.${MINOR_MIN}`;
  process.stderr.write(`${program} needs Node ${needed} or newer; this is Node ${node}\n`);
  process.exit(exitCode);
}
