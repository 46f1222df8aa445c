const NON_ROOT_USER = 65_532;

/** Pod security context that satisfies the `restricted` Pod Security Standard. */
export const RESTRICTED_POD = {
  runAsNonRoot: true,
  runAsUser: NON_ROOT_USER,
  runAsGroup: NON_ROOT_USER,
  seccompProfile: { type: 'RuntimeDefault' },
} as const;

/** Container security context for the same standard, with a read-only root filesystem. */
export const RESTRICTED_CONTAINER = {
  allowPrivilegeEscalation: false,
  capabilities: { drop: ['ALL'] },
  readOnlyRootFilesystem: true,
} as const;
