import { expect, test } from 'vitest';
import { seededRandom } from '../../../../src/support/random.ts';
import { CompensatedRounding } from '../../../../trainer/compression/quantizers/compensated-rounding.ts';
import { quantizeUniform } from '../../../../trainer/compression/quantizers/even-steps.ts';
import { SecondMoments } from '../../../../trainer/compression/quantizers/second-moments.ts';

const random = seededRandom('compensated');

const alike = new SecondMoments(2).addRows(Float32Array.of(1, 1, -1, -1));

test.each([
  ['input', new CompensatedRounding(alike, 1)],
  ['output', new CompensatedRounding(1, alike)],
])('the rounding error of one %s is compensated by a perfectly correlated one', (_, rounding) => {
  const kernel = Float32Array.of(0.6, 0.6);
  rounding.round(kernel, Math.round);
  // Rounded independently they would be 1 and 1, which sum to 2 instead of 1.2.
  expect([...kernel]).toEqual([0, 1]);
});

test('second moments are sums of products, of rows or of columns', () => {
  const matrix = Float32Array.of(1, 2, 3, 4, 5, 6);
  expect([...new SecondMoments(2).addRows(matrix).sums]).toEqual([1 + 9 + 25, 0, 2 + 12 + 30, 4 + 16 + 36]);
  expect([...new SecondMoments(2).addColumns(matrix).sums]).toEqual([1 + 4 + 9, 0, 4 + 10 + 18, 16 + 25 + 36]);
});

test('compensating both inputs and outputs beats compensating either alone', () => {
  const side = 12;
  // With perfect correlation, only the sum of all entries matters.
  const same = new SecondMoments(side).addRows(new Float32Array(side).fill(1));
  const kernels = Array.from({ length: 100 }, () => Float32Array.from({ length: side ** 2 }, () => random.normal()));
  const errorOf = (rounding: CompensatedRounding) =>
    kernels.reduce((error, kernel) => {
      const rounded = kernel.slice();
      rounding.round(rounded, Math.round);
      return error + rounded.reduce((sum, value, i) => sum + value - kernel[i]!, 0) ** 2;
    }, 0);
  const either = [new CompensatedRounding(same, side), new CompensatedRounding(side, same)].map(errorOf);
  expect(errorOf(new CompensatedRounding(same, same))).toBeLessThan(0.3 * Math.min(...either));
});

test('errors are compensated across tiles, also partial ones', () => {
  const [inputs, outputs] = [50, 37];
  const [rows, columns] = [inputs, outputs].map((side) =>
    new SecondMoments(side).addRows(new Float32Array(side).fill(1)),
  );
  const kernel = new Float32Array(inputs * outputs).fill(0.3);
  const places: number[] = [];
  new CompensatedRounding(rows!, columns!).round(kernel, (value, place) => {
    places.push(place);
    return Math.round(value);
  });
  expect(places.sort((a, b) => a - b)).toEqual([...kernel.keys()]);
  // Only the sum matters here. Plain rounding would be off by 555.
  expect(Math.abs(kernel.reduce((sum, value) => sum + value - 0.3, 0))).toBeLessThan(1);
});

test('a layer with correlated inputs keeps nearly the same outputs', () => {
  const inputs = 24;
  const outputs = 16;
  const samples = 400;
  const mixture = Float32Array.from({ length: 6 * inputs }, () => random.normal());
  const values = new Float32Array(samples * inputs);
  for (let sample = 0; sample < samples; sample++) {
    const causes = Array.from({ length: 6 }, () => random.normal());
    for (let i = 0; i < inputs; i++) {
      values[sample * inputs + i] = causes.reduce((sum, cause, k) => sum + cause * mixture[k * inputs + i]!, 0);
    }
  }
  const kernel = Float32Array.from({ length: inputs * outputs }, () => random.normal());
  const errorOf = (rounding?: CompensatedRounding) => {
    const { codes, codebook } = quantizeUniform(kernel, 0.7, rounding);
    expect(codebook.length).toBeLessThan(14);
    let error = 0;
    for (let sample = 0; sample < samples; sample++) {
      for (let output = 0; output < outputs; output++) {
        let off = 0;
        for (let i = 0; i < inputs; i++) {
          const code = codes[i * outputs + output]!;
          off +=
            values[sample * inputs + i]! * ((code === 0 ? 0 : codebook[code - 1]!) - kernel[i * outputs + output]!);
        }
        error += off ** 2;
      }
    }
    return error;
  };
  expect(errorOf(new CompensatedRounding(new SecondMoments(inputs).addRows(values), outputs))).toBeLessThan(
    0.2 * errorOf(),
  );
});

test('values are exact float16 multiples of the step, and pruned weights stay zero', () => {
  const kernel = Float32Array.from({ length: 500 }, (_, i) => (i % 3 === 0 ? 0 : 0.01 * random.normal()));
  const { codes, codebook } = quantizeUniform(kernel, 0.0013);
  expect(new Set([...codebook].map((value) => Math.abs(value / codebook.find((each) => each > 0)!) % 1))).toEqual(
    new Set([0]),
  );
  expect([...codes.keys()].every((i) => kernel[i] !== 0 || codes[i] === 0)).toBe(true);
  const largest = Math.max(...codes.map((code, i) => Math.abs((code === 0 ? 0 : codebook[code - 1]!) - kernel[i]!)));
  expect(largest).toBeLessThan(0.0007);
});
