import { deflateSync } from 'node:zlib';
import * as fc from 'fast-check';
import { decode } from 'fast-png';
import { expect, test } from 'vitest';
import { pngChunk } from '../../../../trainer/data/images/decoders/png.ts';
import { unfiltered } from '../../../../trainer/data/images/decoders/png-filters.ts';
import { pngBytes } from './png-bytes.ts';

/** The signature and the header chunk. */
const HEAD_BYTES = 33;
const LINE = 12;

test.each([
  [0, 1],
  [4, 2],
  [2, 3],
  [6, 4],
])('rows of color type %i are restored as fast-png restores them', async (type, channels) => {
  // Small bytes make ties between the neighbors likely.
  const bytes = fc.array(fc.oneof(fc.nat(2), fc.nat(255)), { minLength: LINE, maxLength: LINE });
  const property = fc.property(fc.array(fc.tuple(fc.nat(4), bytes), { minLength: 1 }), (rows) => {
    const filtered = Uint8Array.from(rows.flat(2));
    const head = pngBytes({ width: LINE / channels, height: rows.length, depth: 8, type }, []).subarray(0, HEAD_BYTES);
    const file = Buffer.concat([head, pngChunk('IDAT', deflateSync(filtered)), pngChunk('IEND', new Uint8Array())]);
    expect(unfiltered(filtered, rows.length, LINE, channels)).toEqual(decode(file).data);
  });
  await fc.assert(property);
});

test('an unknown filter gives no pixels', () => {
  expect(unfiltered(Uint8Array.of(5, 0), 1, 1, 1)).toBeNull();
});
