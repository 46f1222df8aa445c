import { expect, it, jest } from '@jest/globals';
import { runInThisContext } from 'node:vm';

it('keeps fake timers from the code that earlier files have left running in the worker', () => {
  jest.useFakeTimers();
  runInThisContext('setTimeout(() => {}, 0)');
  expect(jest.getTimerCount()).toBe(0);
});
