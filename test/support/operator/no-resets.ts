import type { Replica } from '../../../operator/observation/replicas.ts';

const refuse = (): Promise<never> =>
  Promise.reject(new Error('no disk is looked at or reset here'));

/** What fakes that know nothing of recoveries answer to their calls. */
export const noResets: Pick<Replica, 'replica' | 'prepareReset' | 'resetStep'> = {
  replica: refuse,
  prepareReset: refuse,
  resetStep: refuse,
};
