const BISECTIONS = 50;

/** Returns the t for which Student's distribution has the probability `confidence` between -t and t. */
export function studentQuantile(confidence: number, degreesOfFreedom: number): number {
  let low = 0;
  let high = Math.PI / 2;
  for (let step = 0; step < BISECTIONS; step++) {
    const angle = (low + high) / 2;
    if (probabilityWithin(angle, degreesOfFreedom) < confidence) low = angle;
    else high = angle;
  }
  return Math.sqrt(degreesOfFreedom) * Math.tan(high);
}

/** Abramowitz and Stegun, 26.7.3 and 26.7.4. `angle` is atan(t / sqrt(degreesOfFreedom)). */
function probabilityWithin(angle: number, degreesOfFreedom: number): number {
  const firstPower = degreesOfFreedom % 2;
  const cosine = Math.cos(angle);
  let term = Math.sin(angle) * cosine ** firstPower;
  let sum = 0;
  for (let power = firstPower; power <= degreesOfFreedom - 2; power += 2) {
    sum += term;
    term *= (cosine ** 2 * (power + 1)) / (power + 2);
  }
  return firstPower === 0 ? sum : (2 / Math.PI) * (angle + sum);
}
