/** The longest delay of a timer, in milliseconds. Node replaces a longer delay with 1 ms. */
export const TIMER_MS_MAX = 2 ** 31 - 1;
