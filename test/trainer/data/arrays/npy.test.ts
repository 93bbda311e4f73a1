import { describe, expect, it } from 'vitest';
import { readNpy } from '../../../../trainer/data/arrays/npy.ts';
import { failureOf } from '../../../support/failures.ts';
import { npyBytes } from './npy-bytes.ts';

const read = (bytes: Uint8Array, rows?: number[], piece = bytes.length) =>
  readNpy(
    'a.npy',
    (function* () {
      for (let at = 0; at < bytes.length; at += piece) yield bytes.subarray(at, at + piece);
    })(),
    rows && Uint32Array.from(rows),
  );
const swapped = (array: Int32Array | Float64Array) => {
  const buffer = Buffer.from(array.buffer.slice(0));
  return array.BYTES_PER_ELEMENT === 4 ? buffer.swap32() : buffer.swap64();
};

describe('a NumPy array', () => {
  const big = 2 ** 40;
  it.each<[string, ArrayBufferView, readonly number[]]>([
    ['|b1', Uint8Array.of(0, 1), [0, 1]],
    ['|u1', Uint8Array.of(0, 255), [0, 255]],
    ['|i1', Int8Array.of(-1, 127), [-1, 127]],
    ['<u2', Uint16Array.of(0, 65_535), [0, 65_535]],
    ['<i2', Int16Array.of(-2, 3), [-2, 3]],
    ['<u4', Uint32Array.of(0, 2 ** 32 - 1), [0, 2 ** 32 - 1]],
    ['<i4', Int32Array.of(-2, 3), [-2, 3]],
    ['>i4', swapped(Int32Array.of(-2, 3)), [-2, 3]],
    ['<u8', BigUint64Array.of(0n, BigInt(big)), [0, big]],
    ['<i8', BigInt64Array.of(-2n, BigInt(big)), [-2, big]],
    ['<f2', Uint16Array.of(0x3c00, 0xc100, 0x0001, 0x7bff), [1, -2.5, 2 ** -24, 65_504]],
    ['<f4', Float32Array.of(0.5, -3), [0.5, -3]],
    ['<f8', Float64Array.of(0.5, -3), [0.5, -3]],
    ['>f8', swapped(Float64Array.of(0.5, -3)), [0.5, -3]],
  ])('of type %s is read with any chunk size', async (type, elements, numbers) => {
    const bytes = npyBytes(type, [numbers.length], elements);
    for (const piece of [bytes.length, 7]) {
      const { shape, values } = await read(bytes, undefined, piece);
      expect([shape, Array.from(values as Uint8Array)]).toEqual([[numbers.length], numbers]);
    }
  });

  it('of strings is read', async () => {
    const letters = Uint32Array.from('abÄ\0', (letter) => letter.codePointAt(0)!);
    expect((await read(npyBytes('<U2', [2], letters))).values).toEqual(['ab', 'Ä']);
    expect((await read(npyBytes('|S3', [2], Buffer.from('one\0\0\0')))).values).toEqual(['one', '']);
  });

  it("in Fortran's order is turned round", async () => {
    const shape = [2, 3, 2];
    const rows = Uint8Array.from({ length: 12 }, (_, at) => at);
    const columns = Uint8Array.of(0, 6, 2, 8, 4, 10, 1, 7, 3, 9, 5, 11);
    const fortran = npyBytes('|u1', shape, columns, { isFortran: true });
    expect((await read(fortran)).values).toEqual((await read(npyBytes('|u1', shape, rows))).values);
    expect((await read(fortran, [0])).values).toEqual(rows.subarray(0, 6));
    for (const bytes of [fortran, npyBytes('|u1', shape, rows)])
      expect((await read(bytes, [1], 5)).values).toEqual(rows.subarray(6));
  });

  it('is read only up to the requested samples', async () => {
    const bytes = npyBytes('|u1', [1000, 2], new Uint8Array(8), { version: 2 });
    expect(await read(bytes, [0, 1, 2, 3])).toMatchObject({ shape: [4, 2] });
    expect((await failureOf(read(bytes, [4]), 'DATA_CORRUPT')).failure).toMatchObject({ field: 'elements' });
  });

  it.each([
    ["Python's objects", npyBytes('|O', [1], new Uint8Array(8)), 'type'],
    ['complex numbers', npyBytes('<c8', [1], new Uint8Array(8)), 'type'],
    ['another format', new Uint8Array(100), 'magic'],
    ['the beginning of a header', npyBytes('|u1', [1], new Uint8Array(1)).slice(0, 40), 'header'],
    ['an endless shape', npyBytes('|u1', [2 ** 40], new Uint8Array(1)), 'shape'],
  ])('with %s is refused', async (_, bytes, field) => {
    expect((await failureOf(read(bytes), 'DATA_CORRUPT')).failure).toMatchObject({ file: 'a.npy', field });
  });
});
