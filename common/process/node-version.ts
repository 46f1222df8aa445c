const MAJOR_MIN = 26;

/** Ends the process with `exitCode` if the running version of Node.js is too old for `program`. */
export function checkNodeVersion(program: string, exitCode: number): void {
  const { node } = process.versions;
  if (Number.parseInt(node, 10) >= MAJOR_MIN) return;
  process.stderr.write(`${program} needs Node ${MAJOR_MIN} or newer; this is Node ${node}\n`);
  process.exit(exitCode);
}
