/** Thrown when an object changed after it was observed. No action was taken; reconcile again. */
export class StaleObservation extends Error {
  override readonly name = 'StaleObservation';
}
