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

/** The releases that have fixtures, oldest first. */
export const RELEASES: readonly [Release, ...Release[]] = [
  { version: '0.6.0', commit: '98ff0b678c0bfb2fb72ddf9879047e54091e6464', format: 8 },
  { version: '0.7.0', commit: 'e8a5b636a235555e0d5fbf993dc23c504d5ca4c1', format: 8 },
  { version: '0.8.0', commit: '7a6c9a8200cb8b4cc2bd5f8cdd8203c23700c39c', format: 8 },
];

export const LATEST_RELEASE = RELEASES.at(-1) ?? RELEASES[0];
/** The oldest release that runs in one group with this build. */
export const OLDEST_PEER = releaseOf(OLDEST_PEER_RELEASE.version);
/** The releases whose servers and clients work with this build. */
export const PEER_RELEASES = RELEASES.filter((release) => releaseHas(release, OLDEST_PEER.version));

export function releaseOf(version: VersionNumber): Release {
  return (
    RELEASES.find((release) => release.version === version) ??
    assert.fail(`${version} is not in RELEASES`)
  );
}

/** Returns whether a release has what the version `since` has added. */
export function releaseHas({ version }: Release, since: VersionNumber): boolean {
  return version.localeCompare(since, 'en', { numeric: true }) >= 0;
}
