import { spawnSync } from 'node:child_process';

/** Returns a Python that verifies certificates strictly by default, or undefined. */
export function strictPython(): string | undefined {
  const python = process.env['STRICT_PYTHON'] ?? 'python3';
  const { status } = spawnSync(python, ['-c', 'import sys; sys.exit(sys.version_info < (3, 13))']);
  return status === 0 ? python : undefined;
}
