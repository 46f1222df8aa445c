import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import {
  FRAME_BYTES_MAX,
  FrameReader,
} from '../../../../../server/raft/transport/codec/frame-reader.ts';

function behindLength(frame: Uint8Array): Buffer {
  const length = Buffer.alloc(4);
  length.writeUInt32BE(frame.length);
  return Buffer.concat([length, frame]);
}

/** `bytes` cut at `cuts`, in any order and with repeats. */
function piecesOf(bytes: Buffer, cuts: readonly number[]): Buffer[] {
  const at = [0, ...cuts.map((cut) => cut % (bytes.length + 1)), bytes.length];
  at.sort((a, b) => a - b);
  return at
    .slice(1)
    .map((end, index) => bytes.subarray(at[index], end))
    .filter(({ length }) => length > 0);
}

describe('FrameReader', () => {
  it('finds the same frames however the network has cut them', () => {
    const frames = fc.array(fc.uint8Array({ maxLength: 40 }), { maxLength: 6 });
    fc.assert(
      fc.property(frames, fc.array(fc.nat(), { maxLength: 12 }), (sent, cuts) => {
        const reader = new FrameReader();
        const found: string[] = [];
        for (const piece of piecesOf(Buffer.concat(sent.map(behindLength)), cuts)) {
          const isFine = reader.read(piece, (frame) => found.push(frame.toString('hex')));
          expect(isFine).toBe(true);
        }
        expect(found).toEqual(sent.map((frame) => Buffer.from(frame).toString('hex')));
        expect(reader.held).toBe(0);
      }),
    );
  });

  it('copies nothing when a frame comes in one piece', () => {
    const piece = behindLength(Buffer.from('whole'));
    const frames: Buffer[] = [];
    new FrameReader().read(piece, (frame) => frames.push(frame));
    expect(frames[0]?.buffer).toBe(piece.buffer);
  });

  it('holds what has come, not what was announced', () => {
    const reader = new FrameReader();
    reader.read(Buffer.from([0, 0xff, 0xff, 0xff, 1]), () => undefined);
    expect(reader.held).toBeLessThan(200);
  });

  it('keeps no frame in memory for the sake of what came after it', () => {
    const reader = new FrameReader();
    const frame = behindLength(Buffer.alloc(1_000_000));
    reader.read(frame.subarray(0, 10), () => undefined);
    const views: Buffer[] = [];
    reader.read(Buffer.concat([frame.subarray(10), Buffer.from([0])]), (one) => views.push(one));
    reader.read(Buffer.from([0, 0, 1, 7]), (one) => views.push(one));
    expect(views.map(({ length }) => length)).toEqual([1_000_000, 1]);
    expect(views[1]?.buffer.byteLength).toBeLessThan(100_000);
  });

  it('takes the longest frame, and none that is longer', () => {
    const longest = behindLength(Buffer.alloc(FRAME_BYTES_MAX));
    const lengths: number[] = [];
    const take = (frame: Buffer): void => {
      lengths.push(frame.length);
    };
    expect(new FrameReader().read(longest, take)).toBe(true);
    expect(new FrameReader().read(Buffer.from([1, 0, 0, 0]), take)).toBe(false);
    expect(lengths).toEqual([FRAME_BYTES_MAX]);
  });
});
