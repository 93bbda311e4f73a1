import { expect, test, vi } from 'vitest';
import { encodeFrame } from '../../../protocols/updates/frame.ts';
import { SharedReader, sharedReader as sharedReaderFor } from '../../../protocols/updates/shared-reader.ts';
import { FrameReader } from '../../../protocols/updates/update-reader.ts';
import { denseFp32Codec } from '../../../src/codecs/dense.ts';
import { bytesOfEntries } from '../../../src/support/bytes.ts';
import { swarmConfigOf } from '../../../trainer/learner/swarm-config-of.ts';
import { frameFields, frameLayout, frameOf, frameUnit } from '../../support/frames.ts';
import { testManifest } from '../../support/manifest.ts';

const origin = 'peer/1';
const fresh = new FrameReader(frameLayout, frameUnit);

function sharedReader(mostBytes?: number) {
  const behind = new FrameReader(frameLayout, frameUnit);
  return { shared: new SharedReader(behind, mostBytes), reads: vi.spyOn(behind, 'read') };
}

test('identical frames are decoded and stored once, whichever message they arrive in', () => {
  const { shared, reads } = sharedReader();
  const message = Uint8Array.of(9, ...frameOf(1), 9);
  const first = shared.read(origin, message.subarray(1, -1), 1000);
  const second = shared.read(origin, frameOf(1), 2000);
  expect(second).toBe(first);
  expect([...first.entry.bytes]).toEqual([...frameOf(1)]);
  expect(first.entry.bytes.buffer.byteLength).toBe(first.entry.bytes.length);
  expect(reads).toHaveBeenCalledTimes(1);
});

test('results match those of an uncached reader at any time', () => {
  const { shared } = sharedReader();
  for (const nowMs of [0, 1000, 2 ** 31 - 1, 2 ** 31, 2 ** 33, 1e12, 0]) {
    expect(shared.read(origin, frameOf(1), nowMs)).toEqual(fresh.read(origin, frameOf(1), nowMs));
  }
});

test('a frame that differs in any bit is decoded and validated again', () => {
  const { shared } = sharedReader();
  shared.read(origin, frameOf(1), 0);
  for (let at = 0; at < frameOf(1).length; at++) {
    const changed = frameOf(1);
    changed[at]! ^= 1;
    const outcome = (reader: { read: typeof fresh.read }) => {
      try {
        return reader.read(origin, changed, 0);
      } catch (error) {
        return String(error);
      }
    };
    expect(outcome(shared)).toEqual(outcome(fresh));
  }
});

test('the oldest entries are evicted', () => {
  const { shared, reads } = sharedReader(10_000);
  for (let sequence = 1; sequence <= 100; sequence++) shared.read(origin, frameOf(sequence), 0);
  reads.mockClear();
  for (let sequence = 95; sequence <= 100; sequence++) shared.read(origin, frameOf(sequence), 0);
  expect(reads).not.toHaveBeenCalled();
  shared.read(origin, frameOf(1), 0);
  expect(reads).toHaveBeenCalledTimes(1);
});

test('the cache holds a full round even if all peers send whole models', () => {
  const peers = 400;
  const reader = sharedReaderFor(
    swarmConfigOf(testManifest({ peers, exchange: { strategy: 'dense', density: 1, partitions: 1 } })),
  );
  const payload = bytesOfEntries(new Float32Array(784 * 16 + 16 + 160 + 10).fill(0.5));
  const frames = Array.from({ length: peers }, (_, peer) =>
    encodeFrame({ ...frameFields(peer + 1), code: denseFp32Codec.id, magnitudes: [], payload }),
  );
  const read = () => frames.map((frame, peer) => reader.read(`${peer}/1`, frame, 0));
  const first = read();
  expect(read().every((update, peer) => update === first[peer])).toBe(true);
});
