import type { Replica } from '../../../operator/observation/group/replicas.ts';

const reject = (): Promise<never> =>
  Promise.reject(new Error('this fake does not support disk reports or resets'));

/** Stubs that reject the calls of recoveries and sequences, for fakes that do not support them. */
export const noResets: Pick<
  Replica,
  'replica' | 'prepareReset' | 'resetStep' | 'prepareReopening' | 'listSequences' | 'closeSequences'
> = {
  replica: reject,
  prepareReset: reject,
  resetStep: reject,
  prepareReopening: reject,
  listSequences: reject,
  closeSequences: reject,
};
