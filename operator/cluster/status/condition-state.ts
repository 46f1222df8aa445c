import type { ConditionType, ReasonOf } from '../../api/condition-reasons.ts';

/** A condition without its transition time. */
export type ConditionState = {
  readonly [T in ConditionType]: {
    readonly type: T;
    readonly status: 'True' | 'False' | 'Unknown';
    readonly reason: ReasonOf<T>;
    readonly message: string;
  };
}[ConditionType];

/** Returns a function that builds the condition `type` with the status False. */
export function falseCondition<T extends ConditionType>(type: T) {
  return (reason: ReasonOf<T>, message: string) =>
    ({ type, status: 'False', reason, message }) as const;
}
