import { describe, expect, it } from '@jest/globals';
import { imageName, imageReference, serverImage } from '../../../../operator/resources/image.ts';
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
