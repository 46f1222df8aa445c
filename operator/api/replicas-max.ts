/** Maximum of `spec.replicas`. The ordinal of every member is lower. */
export const REPLICAS_MAX = 9;
