import { describe, expect, it } from '@jest/globals';
import {
  imageName,
  imageReference,
  recordedImage,
  serverImage,
} from '../../../../operator/resources/image.ts';
import { spec } from '../../../support/operator/observed.ts';

const OLD = `sha256:${'a'.repeat(64)}`;
const NEW = `sha256:${'b'.repeat(64)}`;

describe('an image reference', () => {
  it.each([
    ['host:5000/name:1', '1', undefined],
    [`host:5000/name@${OLD}`, undefined, OLD],
    [`host:5000/name:1@${OLD}`, '1', OLD],
    ['host:5000/name', undefined, undefined],
  ])('%s has the tag %s and the digest %s', (text, tag, digest) => {
    expect(imageName(text)).toEqual({ repository: 'host:5000/name', tag, digest });
    expect(imageReference(imageName(text))).toBe(text);
  });
});

describe('the server image under an operator that is pinned by digest', () => {
  it.each([
    ["the operator's for a new cluster", {}, {}, `own:2@${NEW}`],
    ['the recorded tag', {}, { version: '1' }, 'own:1'],
    ['the recorded tag and digest', {}, { version: '1', imageDigest: OLD }, `own:1@${OLD}`],
    ['the recorded digest', {}, { imageDigest: OLD }, `own@${OLD}`],
    ["the spec's version", { version: '3' }, { version: '1', imageDigest: OLD }, 'own:3'],
    ["the spec's digest", { image: { digest: OLD } }, { version: '1' }, `own@${OLD}`],
    ["the spec's version and digest", { version: '3', image: { digest: OLD } }, {}, `own:3@${OLD}`],
    ["the operator's tag in another repository", { image: { repository: 'other' } }, {}, 'other:2'],
  ])('is %s', (_name, input, status, expected) => {
    expect(serverImage(spec(input), status, imageName(`own:2@${NEW}`))).toBe(expected);
  });
});

describe('under an operator that has moved to another repository', () => {
  const own = imageName(`new:2@${NEW}`);
  const status = { imageRepository: 'old', version: '1', imageDigest: OLD };

  it.each([
    [{}, `old:1@${OLD}`],
    [{ version: '1' }, 'old:1'],
    [{ version: '1.1' }, 'old:1.1'],
    [{ image: { digest: OLD } }, `old@${OLD}`],
    [{ version: '2' }, 'new:2'],
    [{ image: { digest: NEW } }, `new@${NEW}`],
    [{ image: { repository: 'mirror' } }, `mirror:1@${OLD}`],
  ])('the spec %j selects %s, before and after the rollout', (input, expected) => {
    const cluster = { spec: spec(input), status };
    expect(recordedImage(cluster, own, false)).toEqual(status);
    expect(serverImage(cluster.spec, status, own)).toBe(expected);
    expect(serverImage(cluster.spec, recordedImage(cluster, own, true), own)).toBe(expected);
  });

  it('a cluster that already has the version of the operator keeps its repository', () => {
    const recorded = { imageRepository: 'old', version: '2' };
    expect(serverImage(spec({ version: '2' }), recorded, own)).toBe('old:2');
  });

  it('a new cluster does not keep a repository that never ran', () => {
    const mistyped = { spec: spec({ image: { repository: 'typo' } }), status: {} };
    expect(serverImage(spec({}), recordedImage(mistyped, own, false), own)).toBe('new:2');
  });
});
