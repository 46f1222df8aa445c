/**
 * Returns the code of a Node error, such as ENOENT. Avoids `instanceof`, which fails under jest.
 */
export function systemErrorCode(error: unknown): string {
  const isCoded = typeof error === 'object' && error !== null && 'code' in error;
  return isCoded ? String(error.code) : '';
}
