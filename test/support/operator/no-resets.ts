import type { Replica } from '../../../operator/observation/group/replicas.ts';

const reject = (): Promise<never> =>
  Promise.reject(new Error('this fake does not support disk reports or resets'));

/** Stubs that reject the recovery calls, for fakes that do not support recoveries. */
export const noResets: Pick<Replica, 'replica' | 'prepareReset' | 'resetStep'> = {
  replica: reject,
  prepareReset: reject,
  resetStep: reject,
};
