import assert from 'node:assert/strict';
import { OLDEST_PEER_RELEASE } from '../../../common/model/oldest-release.ts';

/** The version of a release, or of one that is still to come. */
export type VersionNumber = `${number}.${number}.${number}`;

export type Release = {
  readonly version: VersionNumber;
  readonly commit: string;
  /** The newest data format that it reads and writes. */
  readonly format: number;
};

/** The releases whose data and clients still work, oldest first. */
export const RELEASES: readonly [Release, ...Release[]] = [
  { version: '0.2.0', commit: 'cc0cb2e2ab9552b52ddc0e527e1fe619cf457fec', format: 5 },
  { version: '0.3.0', commit: '3d74bb8d6a048e63390f42d8cd2d8e74db860847', format: 6 },
  { version: '0.4.0', commit: 'ce6477d4668d6e0a6f4890c225e686ae91383cb2', format: 7 },
  { version: '0.5.0', commit: '3075cc104007f2e83753cb8d9294e1a18b2f5f59', format: 7 },
];

export const [FIRST_RELEASE] = RELEASES;
export const LATEST_RELEASE = RELEASES.at(-1) ?? FIRST_RELEASE;
/** The oldest release that runs in one group with this build. */
export const OLDEST_PEER =
  RELEASES.find(({ version }) => version === OLDEST_PEER_RELEASE.version) ??
  assert.fail('OLDEST_PEER_RELEASE is not a release');

/** Returns whether a release has what the version `since` has added. */
export function releaseHas({ version }: Release, since: VersionNumber): boolean {
  return version.localeCompare(since, 'en', { numeric: true }) >= 0;
}
