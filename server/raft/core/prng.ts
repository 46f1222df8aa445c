/**
 * A small seeded generator (splitmix32) for the randomised election timeouts (§5.2). It is part of
 * the state, so the same seed and events always produce the same elections.
 */
export type Prng = {
  /** Returns the next number in [0, 1). */
  next(): number;
};

/** Creates a generator whose sequence depends only on `seed`. */
export function createPrng(seed: number): Prng {
  let state = seed >>> 0;
  return {
    next() {
      state = (state + 0x9e3779b9) >>> 0;
      let z = state;
      z = Math.imul(z ^ (z >>> 16), 0x21f0aaad);
      z = Math.imul(z ^ (z >>> 15), 0x735a2d97);
      return ((z ^ (z >>> 15)) >>> 0) / 0x1_0000_0000;
    },
  };
}
