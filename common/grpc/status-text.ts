/**
 * Returns the details of a status without the timestamp and the empty note that grpc-js adds to a
 * connection error. They tell a reader nothing, and the timestamp would defeat a log's rate limit.
 */
export function causeIn(details: string): string {
  return details.replace(/ \(\d{4}-[\d:.TZ-]+\)|\.? Resolution note: $/g, '');
}
