import { ApiError } from '../../../operator/controller/api-error.ts';
import type {
  KubernetesObject,
  ObjectMeta,
} from '../../../operator/controller/kubernetes-object.ts';

/** Returns the error with which an API server rejects a request. */
export function rejection(code: number, reason: string, message: string): ApiError {
  return new ApiError(message, { code, reason });
}

/**
 * @throws ApiError 409 if the object's uid or resource version does not match the preconditions.
 */
export function mustHold(
  { metadata }: KubernetesObject,
  { uid, resourceVersion }: Pick<ObjectMeta, 'uid' | 'resourceVersion'>,
): void {
  if (uid !== undefined && uid !== metadata.uid) {
    throw rejection(409, 'Conflict', `the uid of ${metadata.name} is ${metadata.uid ?? ''}`);
  }
  if (resourceVersion !== undefined && resourceVersion !== metadata.resourceVersion) {
    throw rejection(409, 'Conflict', `${metadata.name} has been modified`);
  }
}

/** Checks the preconditions of a write, where a wrong uid is an invalid attempt to change it. */
export function mustBeNewest(
  object: KubernetesObject,
  { uid, resourceVersion }: Pick<ObjectMeta, 'uid' | 'resourceVersion'>,
): void {
  if (resourceVersion !== undefined) mustHold(object, { resourceVersion });
  if (uid !== undefined && uid !== object.metadata.uid) {
    throw rejection(422, 'Invalid', 'metadata.uid: field is immutable');
  }
}

/** Checks an apply that creates an object. Any resource version is accepted, but a uid is not. */
export function mustNotExpect({ name, uid }: ObjectMeta): void {
  if (uid === undefined) return;
  throw rejection(409, 'Conflict', `uid mismatch: ${uid} is given, and there is no ${name}`);
}
