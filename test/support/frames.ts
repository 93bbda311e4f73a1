import { encodeFrame, type Frame } from '../../protocols/updates/frame.ts';
import { signMagnitudeCodec } from '../../src/codecs/sign-magnitude.ts';
import { layoutOf } from './layouts.ts';

export const frameUnit = 2 ** -24;
export const frameLayout = layoutOf([
  { name: 'kernel', shape: [10, 4] },
  { name: 'bias', shape: [4] },
]);

const range = { low: 0, high: frameLayout.size };
const residual = new Float32Array(frameLayout.size).fill(0.01);
const { encoded } = signMagnitudeCodec.encode(residual, Uint32Array.of(3, 41), {
  layout: frameLayout,
  range,
  unit: frameUnit,
});

/** A frame that changes two parameters of `frameLayout`: update `to` of its origin, with some fields replaced. */
export function frameOf(to: number, replaced: Partial<Frame> = {}): Uint8Array {
  return encodeFrame({ ...frameFields(to), ...replaced });
}

export function frameFields(to: number): Frame {
  return {
    from: to - 1,
    to,
    samples: 100 * to,
    publishedAtMs: 1000,
    residualMs: 50,
    partition: 0,
    partitions: 1,
    code: signMagnitudeCodec.id,
    fingerprint: null,
    signature: null,
    ...encoded,
  };
}
