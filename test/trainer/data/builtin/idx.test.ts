import { gzipSync } from 'node:zlib';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { MurmurError } from '../../../../src/support/errors.ts';
import { MAX_IDX_BYTES, MAX_IDX_SAMPLES, MAX_IDX_SIDE, parseIdx } from '../../../../trainer/data/builtin/idx.ts';
import { idxBytes } from '../idx-bytes.ts';

function corruptField(content: Uint8Array, dimensions: 1 | 3): string {
  try {
    parseIdx('some-file', content, dimensions);
  } catch (error) {
    if (error instanceof MurmurError && error.failure.code === 'DATA_CORRUPT') {
      expect(error.failure).toMatchObject({ file: 'some-file', hint: expect.stringMatching(/./) });
      return error.failure.field;
    }
    throw error;
  }
  return 'none';
}

describe('parseIdx', () => {
  it('reads what was written, packed or not', async () => {
    const side = fc.integer({ min: 1, max: 9 });
    await fc.assert(
      fc.property(
        fc.tuple(side, side, side),
        fc.iterator(fc.integer({ min: 0, max: 255 }), { minLength: Number.POSITIVE_INFINITY }),
        fc.boolean(),
        (shape, stream, packed) => {
          const elements = Uint8Array.from([...stream.take(shape[0] * shape[1] * shape[2])]);
          const content = idxBytes(shape, elements);
          const read = parseIdx('f', packed ? gzipSync(content) : content, 3);
          expect(read.shape).toEqual(shape);
          expect(read.bytes).toEqual(elements);
        },
      ),
    );
  });

  it('reads one dimension', () => {
    expect(parseIdx('f', idxBytes([3], Uint8Array.of(7, 8, 9)), 1)).toMatchObject({
      shape: [3],
      bytes: Uint8Array.of(7, 8, 9),
    });
  });

  it('reads content at an offset within its buffer', () => {
    const memory = new Uint8Array(20);
    memory.set(idxBytes([3], Uint8Array.of(7, 8, 9)), 5);
    expect(parseIdx('f', memory.subarray(5, 16), 1).bytes).toEqual(Uint8Array.of(7, 8, 9));
  });

  it('names the broken field of the header', () => {
    const labels = idxBytes([2], Uint8Array.of(1, 2));
    const changed = (at: number, value: number) => labels.with(at, value);
    expect(corruptField(new Uint8Array(0), 1)).toBe('header');
    expect(corruptField(labels.subarray(0, 7), 1)).toBe('header');
    expect(corruptField(changed(0, 1), 1)).toBe('magic');
    expect(corruptField(changed(1, 1), 1)).toBe('magic');
    expect(corruptField(changed(2, 0x0a), 1)).toBe('type');
    expect(corruptField(changed(2, 0x0d), 1)).toBe('elements');
    expect(corruptField(changed(3, 3), 1)).toBe('dimensions');
    expect(corruptField(changed(7, 0), 1)).toBe('shape[0]');
    expect(corruptField(changed(7, 3), 1)).toBe('elements');
    expect(corruptField(changed(7, 1), 1)).toBe('elements');
    expect(corruptField(labels.subarray(0, 9), 1)).toBe('elements');
  });

  /** Encodes the values consecutively in the given element type. */
  const written = (bytes: number, write: (view: DataView, at: number, value: number) => void, values: number[]) => {
    const view = new DataView(new ArrayBuffer(bytes * values.length));
    values.forEach((value, at) => {
      write(view, at * bytes, value);
    });
    return new Uint8Array(view.buffer);
  };
  const int32 = (...values: number[]) => written(4, (view, at, value) => view.setInt32(at, value), values);
  const float32 = (...values: number[]) => written(4, (view, at, value) => view.setFloat32(at, value), values);

  it('reads labels and pixels of other types as bytes', () => {
    expect([...parseIdx('f', idxBytes([3], int32(0, 61, 255), 12), 1).bytes]).toEqual([0, 61, 255]);
    expect([...parseIdx('f', idxBytes([1, 1, 2], float32(7, 255), 13), 3).bytes]).toEqual([7, 255]);
    const shares = [0, 7, 128, 255].map((byte) => byte / 255);
    expect([...parseIdx('f', idxBytes([1, 2, 2], float32(...shares), 13), 3).bytes]).toEqual([0, 7, 128, 255]);
  });

  it('refuses labels and pixels that are not bytes, and reports their range', () => {
    expect(corruptField(idxBytes([2], int32(0, 256), 12), 1)).toBe('labels');
    expect(corruptField(idxBytes([2], float32(0, 0.5), 13), 1)).toBe('labels');
    expect(corruptField(idxBytes([1, 1, 2], float32(-1, 1), 13), 3)).toBe('pixels');
    expect(corruptField(idxBytes([1, 1, 2], float32(Number.NaN, 1), 13), 3)).toBe('element 0');
    const failure = { problem: 'the values range from -1 to 1', hint: expect.stringContaining('255 (white)') };
    expect(() => parseIdx('f', idxBytes([1, 1, 2], float32(-1, 1), 13), 3)).toThrow(
      expect.objectContaining({ failure: expect.objectContaining(failure) }),
    );
  });

  it('reads colored images, their channels last', () => {
    const elements = Uint8Array.from({ length: 18 }, (_, at) => at);
    expect(parseIdx('f', idxBytes([2, 1, 3, 3], elements), 3).shape).toEqual([2, 1, 3, 3]);
    expect(corruptField(idxBytes([1, 3, 3, 2], elements), 3)).toBe('shape[3]');
  });

  it('refuses more than MAX_IDX_SAMPLES samples and MAX_IDX_SIDE pixels a side', () => {
    expect(corruptField(idxBytes([MAX_IDX_SAMPLES + 1], new Uint8Array(1)), 1)).toBe('shape[0]');
    expect(corruptField(idxBytes([1, MAX_IDX_SIDE + 1, 1], new Uint8Array(1)), 3)).toBe('shape[1]');
    expect(corruptField(idxBytes([1, 1, 2 ** 32 - 1], new Uint8Array(1)), 3)).toBe('shape[2]');
    const widest = idxBytes([1, 1, MAX_IDX_SIDE], new Uint8Array(MAX_IDX_SIDE));
    expect(parseIdx('f', widest, 3).shape).toEqual([1, 1, MAX_IDX_SIDE]);
  });

  it('refuses damaged gzip', () => {
    const packed = gzipSync(idxBytes([2], Uint8Array.of(1, 2)));
    expect(corruptField(packed.subarray(0, packed.length - 4), 1)).toBe('gzip');
    expect(corruptField(Uint8Array.from(packed).fill(0xff, 12, 16), 1)).toBe('gzip');
  });

  it('refuses a compression bomb of over MAX_IDX_BYTES', { tags: 'slow' }, () => {
    // Gzip members may follow each other: one of 32 MiB of zeros, repeated.
    const member = gzipSync(new Uint8Array(2 ** 25));
    const bomb = Buffer.concat(new Array<Buffer>(MAX_IDX_BYTES / 2 ** 25 + 1).fill(member));
    expect(corruptField(bomb, 1)).toBe('gzip');
  });

  it('never fails in another way on hostile bytes', async () => {
    const near = fc.tuple(fc.nat(15), fc.integer({ min: 0, max: 255 })).map(([at, value]) => {
      return idxBytes([1, 2, 2], Uint8Array.of(1, 2, 3, 4)).with(at, value);
    });
    await fc.assert(
      fc.property(fc.oneof(fc.uint8Array({ maxLength: 64 }), near), (content) => {
        corruptField(content, 3);
        corruptField(content, 1);
      }),
    );
  });
});
