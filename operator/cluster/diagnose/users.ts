import { authSecretName, podName } from '../../api/names.ts';
import type { Observed } from '../../observation/observed.ts';
import { membersWithout } from '../../observation/group/users-revision.ts';
import { budgetRemedy } from '../../observation/template/memory-budget.ts';
import { type ConditionState, condition } from '../../api/conditions/condition-state.ts';
import { finding, type Finding } from './finding.ts';
import { memberProblem } from './members.ts';

/** Finds why UsersReady is False. */
export function users(observed: Observed): readonly Finding[] {
  const { users: view, spec } = observed;
  const { reason, message } = usersReady(observed);
  if (view !== undefined && reason === 'Propagating') {
    // A member that is down has a problem of its own.
    const isDown = (ordinal: number): boolean => memberProblem(observed, ordinal) !== undefined;
    const isExplained = view.isComplete && membersWithout(observed, view.revision).every(isDown);
    return isExplained ? [] : [finding('UsersPropagating', message)];
  }
  const secrets = (view?.users ?? []).flatMap(({ name: subject, message: cause }) =>
    cause === undefined ? [] : finding('SecretUnusable', `user ${subject}: ${cause}`, { subject }),
  );
  if (view?.limitProblem === undefined) return secrets;
  return [...secrets, finding('LimitsRejected', view.limitProblem, { remedy: budgetRemedy(spec) })];
}

/** Computes the UsersReady condition from the users' Secrets and the members' reports. */
export function usersReady(observed: Observed): ConditionState {
  const { yes, no, unknown } = condition('UsersReady');
  const { users: view, spec, name } = observed;
  if (view === undefined) {
    const cause = spec.paused ? 'spec.paused is set' : 'see the Ready condition';
    return unknown('Unknown', `the operator has not applied the users: ${cause}`);
  }
  const problems = view.users.flatMap(({ name: user, message }) =>
    message === undefined ? [] : [`user ${user}: ${message}`],
  );
  const behind = membersWithout(observed, view.revision).map((ordinal) => podName(name, ordinal));
  const waiting =
    behind.length === 0
      ? []
      : [
          `waiting for ${behind.join(', ')} to report the users revision ${view.revision}; if ` +
            'this lasts, check whether their logs show that they rejected it',
        ];
  const limits = view.limitProblem === undefined ? [] : [view.limitProblem, budgetRemedy(spec)];
  const message = [...waiting, ...limits, ...problems].join('; ');
  if (problems.length > 0) return no('SecretUnusable', message);
  if (limits.length > 0) return no('LimitsRejected', message);
  if (behind.length > 0 || !view.isComplete) {
    return no('Propagating', waiting[0] ?? 'the operator is replacing a password');
  }
  const anonymous = spec.allowAnonymous ? 'may use the keyspace default' : 'are rejected';
  const members = observed.pods.length === 0 ? 'the members will start with' : 'every member has';
  return yes(
    'Applied',
    `${members} the users revision ${view.revision}; anonymous callers ${anonymous}`,
  );
}

/** An operator that is not paused recreates the Secret as soon as it finds it missing. */
export function authSecret({ name, spec, lacksAuthSecret }: Observed): readonly Finding[] {
  if (!spec.paused || lacksAuthSecret !== true) return [];
  const cause = `the Secret ${authSecretName(name)} was deleted, so a restarted pod cannot start`;
  return [finding('AuthSecretMissing', cause)];
}
