import { describe, expect, test } from 'vitest';
import { SimulatedSigner } from '../../../protocols/transports/simulated/simulated-signer.ts';
import { encodeFrame, type Frame } from '../../../protocols/updates/frame.ts';
import { GuardedReader, signedFrame } from '../../../protocols/updates/guarded-reader.ts';
import { FrameReader } from '../../../protocols/updates/update-reader.ts';
import { signMagnitudeCodec } from '../../../src/codecs/sign-magnitude.ts';
import { failureOf } from '../../support/failures.ts';
import { vectorLayout } from '../../support/layouts.ts';

const layout = vectorLayout(16);
const unit = 2 ** -24;
const nowMs = 1_790_000_000_000;
const origin = 'a/0000000000000001';
const signing = { run: 'digest', signer: new SimulatedSigner('a') };
const reader = new GuardedReader(new FrameReader(layout, unit), { ...signing, longest: 2000 });

/** Builds a frame with four entries of this magnitude, so its norm is twice the magnitude. */
function frame(magnitude: number, fields: Partial<Frame> = {}): Uint8Array {
  const residual = new Float32Array(16).fill(magnitude * unit, 0, 4);
  const range = { low: 0, high: 16 };
  const { encoded } = signMagnitudeCodec.encode(residual, Uint32Array.of(0, 1, 2, 3), { layout, range, unit });
  const mark = { from: 4, to: 5, samples: 1, publishedAtMs: nowMs, residualMs: 0, partition: 0, partitions: 1 };
  const rest = { code: signMagnitudeCodec.id, fingerprint: null, signature: null, ...fields };
  return encodeFrame({ ...mark, ...encoded, ...rest });
}

const signed = (bytes: Uint8Array, by = signing, from = origin) =>
  signedFrame({ origin: from, bytes }, by, { layout, nowMs });
const refused = async (bytes: Uint8Array, of = origin) =>
  (await failureOf(() => reader.read(of, bytes, nowMs), 'MESSAGE_INVALID')).failure;

describe('an update in an untrusted swarm', () => {
  test('is accepted if its origin signed it', () => {
    const read = reader.read(origin, signed(frame(1000)), nowMs);
    expect([...read.delta.values]).toEqual([1000, 1000, 1000, 1000]);
  });

  test('is rejected if unsigned, signed by another peer, signed for another run or origin, or modified', async () => {
    const field = { field: 'signature' };
    expect(await refused(frame(1000))).toMatchObject(field);
    expect(await refused(signed(frame(1000), { ...signing, signer: new SimulatedSigner('b') }))).toMatchObject(field);
    expect(await refused(signed(frame(1000), { ...signing, run: 'other' }))).toMatchObject(field);
    expect(await refused(signed(frame(1000)), 'a/0000000000000002')).toMatchObject(field);
    const changed = signed(frame(1000));
    const one = signed(frame(900));
    const two = signed(frame(1000));
    changed.set(one.subarray(0, one.length - 64));
    expect(changed).not.toEqual(two);
    expect(await refused(changed)).toMatchObject(field);
  });

  test('is rejected if it exceeds the norm limit or is merged', async () => {
    expect(await refused(signed(frame(1001)))).toMatchObject({ field: 'magnitudes' });
    expect(await refused(signed(frame(10, { from: 3 })))).toMatchObject({ field: 'span' });
  });
});
