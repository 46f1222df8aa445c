/** The code of what Node failed with, such as ENOENT. In tests it comes from another realm. */
export function systemErrorCode(error: unknown): string {
  const isCoded = typeof error === 'object' && error !== null && 'code' in error;
  return isCoded ? String(error.code) : '';
}
