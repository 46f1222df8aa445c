import type { ConditionType, ReasonOf } from './condition-reasons.ts';

/** A condition without its transition time. */
export type ConditionState = {
  readonly [T in ConditionType]: {
    readonly type: T;
    readonly status: 'True' | 'False' | 'Unknown';
    readonly reason: ReasonOf<T>;
    readonly message: string;
  };
}[ConditionType];

/** Returns the builders of the condition `type` with the status True, False and Unknown. */
export function condition<T extends ConditionType>(type: T) {
  const withStatus = (status: ConditionState['status']) => (reason: ReasonOf<T>, message: string) =>
    ({ type, status, reason, message }) as const;
  return { yes: withStatus('True'), no: withStatus('False'), unknown: withStatus('Unknown') };
}
