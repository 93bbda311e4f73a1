import { expect, test } from 'vitest';
import { FramePacker, FrameUnpacker } from '../../../../runner/trainer/simulator/packed-frames.ts';

const frame = (origin: string, ...bytes: number[]) => ({ origin, bytes: Uint8Array.from(bytes) });

test('frames survive a round trip, and each origin is sent once', () => {
  const packer = new FramePacker();
  const unpacker = new FrameUnpacker();
  const batches = [
    [frame('a/1', 1, 2, 3), frame('b/1'), frame('a/1', 4)],
    [],
    [frame('c/1', 5, 6), frame('b/1', 7), frame('a/2', 8)],
  ];
  const packed = batches.map((frames) => packer.pack(frames));
  expect(packed.map(({ origins }) => origins)).toEqual([['a/1', 'b/1'], [], ['c/1', 'a/2']]);
  expect(packed.map((each) => unpacker.unpack(each))).toEqual(batches);
});

test('all threads share one copy of a large frame', () => {
  const large = { origin: 'a/1', bytes: new Uint8Array(2 ** 17).fill(7) };
  const batch = [frame('b/1', 1), large, frame('c/1', 2, 3)];
  const packed = [new FramePacker(), new FramePacker()].map((packer) => packer.pack(batch));
  expect(new FrameUnpacker().unpack(structuredClone(packed[0]!))).toEqual(batch);
  const [memory, others] = packed.map(({ large }) => large[0]!.buffer);
  expect(memory).toBeInstanceOf(SharedArrayBuffer);
  expect(others).toBe(memory);
});
