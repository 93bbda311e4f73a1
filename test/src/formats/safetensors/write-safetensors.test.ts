import { expect, test } from 'vitest';
import { encodeSafetensors } from '../../../../src/formats/safetensors/write-safetensors.ts';
import { layoutOf } from '../../../support/layouts.ts';

test('a safetensors file has a JSON header followed by 8-byte-aligned data', () => {
  const layout = layoutOf([
    { name: 'dense_1/kernel', shape: [2, 3] },
    { name: 'dense_1/bias', shape: [3] },
  ]);
  const parameters = Float32Array.from({ length: 9 }, (_, i) => i / 4);
  for (const model of ['a', 'ab', 'abc', 'abcdefgh', 'Möwe']) {
    const bytes = encodeSafetensors(layout, parameters, { model });
    const length = Number(new DataView(bytes.buffer).getBigUint64(0, true));
    expect(length % 8).toBe(0);
    expect(JSON.parse(Buffer.from(bytes.subarray(8, 8 + length)).toString())).toEqual({
      __metadata__: { model },
      'dense_1/kernel': { dtype: 'F32', shape: [2, 3], data_offsets: [0, 24] },
      'dense_1/bias': { dtype: 'F32', shape: [3], data_offsets: [24, 36] },
    });
    expect(new Float32Array(bytes.slice(8 + length).buffer)).toEqual(parameters);
  }
});
