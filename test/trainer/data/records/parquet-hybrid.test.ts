import * as fc from 'fast-check';
import { ByteWriter } from 'hyparquet-writer';
import { writeRleBitPackedHybrid } from 'hyparquet-writer/src/encoding.js';
import { expect, test } from 'vitest';
import { decodeHybrid, MAX_HYBRID_WIDTH } from '../../../../trainer/data/records/parquet-hybrid.ts';

function decoded(bytes: Iterable<number>, width: number, count: number) {
  const values = new Int32Array(count);
  decodeHybrid(Uint8Array.from(bytes), width, values);
  return [...values];
}

test("decodes the specification's example of bit packing, and a run", () => {
  expect(decoded([3, 0b10001000, 0b11000110, 0b11111010, 6, 5], 3, 11)).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 5, 5, 5]);
});

test('decodes what another library writes, at every width', async () => {
  const runs = fc.array(fc.tuple(fc.nat(), fc.constantFrom(1, 1, 1, 9, 200)), { minLength: 1, maxLength: 30 });
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: MAX_HYBRID_WIDTH }), runs, (width, all) => {
      const values = all.flatMap(([value, count]) => Array(count).fill(value % 2 ** width));
      const writer = new ByteWriter();
      writeRleBitPackedHybrid(writer, values, width);
      expect(decoded(new Uint8Array(writer.getBuffer()), width, values.length)).toEqual(values);
    }),
  );
});

test.each([[[]], [[3, 0x88]], [[16]], [[0x80]], [[0xff, 0xff, 0xff, 0xff, 0xff, 1]]])('refuses %j', (bytes) => {
  expect(() => decoded(bytes, 3, 8)).toThrow(/a run of values/);
});
