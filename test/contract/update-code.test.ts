import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { CodecContext, UpdateCodec } from '../../src/codecs/update-codec.ts';
import { updateCodecById, updateCodecs } from '../../src/codecs/update-codecs.ts';
import type { Delta } from '../../src/sum/delta.ts';
import { isMagnitude, MAX_MAGNITUDE } from '../../src/sum/fixed-point.ts';
import { isFailure } from '../../src/support/errors.ts';
import { seededRandom } from '../../src/support/random.ts';
import { layoutOf } from '../support/layouts.ts';

const unit = 2 ** -24;

/** The codec that updates every entry in its range, regardless of the given positions. */
const trellis = updateCodecById(5);

interface Case {
  readonly residual: Float32Array;
  readonly positions: Uint32Array | null;
  readonly context: CodecContext;
}

/** Ranges that cross the boundaries of small tensors, including empty ranges, at densities from 0 to 1. */
const cases: fc.Arbitrary<Case> = fc
  .record({
    sizes: fc.array(fc.oneof(fc.integer({ min: 1, max: 8 }), fc.integer({ min: 9, max: 400 })), {
      minLength: 1,
      maxLength: 6,
    }),
    cut: fc.tuple(fc.double({ min: 0, max: 1, noNaN: true }), fc.double({ min: 0, max: 1, noNaN: true })),
    density: fc.oneof(fc.constantFrom(0, 0.01, 1, null), fc.double({ min: 0, max: 1, noNaN: true })),
    scale: fc.constantFrom(1e-9, 1e-3, 1, 1e3, 1e30),
    seed: fc.nat(),
  })
  .map(({ sizes, cut, density, scale, seed }) => {
    const random = seededRandom(seed);
    const layout = layoutOf(sizes.map((size, i) => ({ name: `t${i}`, shape: [size] })));
    const ends = cut.map((share) => Math.round(share * layout.size)).sort((a, b) => a - b);
    const range = { low: ends[0]!, high: ends[1]! };
    const residual = new Float32Array(layout.size).map(() => random.normal() * scale);
    const inside = Array.from({ length: range.high - range.low }, (_, i) => range.low + i);
    const positions = density === null ? null : Uint32Array.from(inside.filter(() => random.uniform() < density));
    return { residual, positions, context: { layout, range, unit } };
  });

/** Returns the decoded delta, or null if the codec rejects the bytes. Any other error fails the test. */
function decodeOrRefuse(code: UpdateCodec, magnitudes: number[], payload: Uint8Array, context: CodecContext) {
  try {
    return code.decode({ magnitudes, payload }, context);
  } catch (error) {
    if (isFailure(error, 'MESSAGE_INVALID')) return null;
    throw error;
  }
}

function expectSound({ positions, offset, values }: Delta, { range }: CodecContext): void {
  if (positions === null) {
    expect(offset).toBe(range.low);
    expect(values.length).toBe(range.high - range.low);
  } else {
    expect(values.length).toBe(positions.length);
    expect(positions.every((position) => position >= range.low && position < range.high)).toBe(true);
    expect(positions.every((position, i) => i === 0 || position > positions[i - 1]!)).toBe(true);
  }
  expect(values.every((value) => Math.abs(value) <= MAX_MAGNITUDE)).toBe(true);
}

describe.each(updateCodecs.map((code) => [code.name, code] as const))('the update codec %s', (_name, code) => {
  test('decodes to exactly the delta that the sender subtracts', async () => {
    await fc.assert(
      fc.property(cases, ({ residual, positions, context }) => {
        const { encoded, delta } = code.encode(residual, positions, context);
        expectSound(delta, context);
        // No frame carries others.
        expect(encoded.magnitudes.every(isMagnitude)).toBe(true);
        expect(code.decode(encoded, context)).toEqual(delta);
        if (positions !== null && delta.positions !== null) expect(delta.positions).toEqual(positions);
      }),
      { numRuns: 500 },
    );
  });

  if (code !== trellis)
    test('changes nothing but the positions it was given', async () => {
      await fc.assert(
        fc.property(cases, ({ residual, positions, context }) => {
          const { delta } = code.encode(residual, positions, context);
          const touched = new Set(positions ?? residual.keys());
          const wrong = delta.values.filter((value, k) => {
            const position = delta.positions === null ? delta.offset + k : delta.positions[k]!;
            return value !== 0 && (!touched.has(position) || Math.sign(value) !== (residual[position]! < 0 ? -1 : 1));
          });
          expect(wrong).toHaveLength(0);
        }),
      );
    });

  test('does not retain the positions array, which the caller reuses', () => {
    const context = { layout: layoutOf([{ name: 't', shape: [4] }]), range: { low: 0, high: 4 }, unit };
    const positions = Uint32Array.of(1, 3);
    const { delta, encoded } = code.encode(Float32Array.of(1, 2, 3, 4), positions, context);
    positions.fill(0);
    expect(code.decode(encoded, context)).toEqual(delta);
  });

  test('decodes at any buffer offset', () => {
    const context = { layout: layoutOf([{ name: 't', shape: [4] }]), range: { low: 0, high: 4 }, unit };
    const { delta, encoded } = code.encode(Float32Array.of(1, 2, 3, -4), null, context);
    const shifted = new Uint8Array(encoded.payload.length + 6);
    shifted.set(encoded.payload, 3);
    const payload = shifted.subarray(3, 3 + encoded.payload.length);
    expect(code.decode({ ...encoded, payload }, context)).toEqual(delta);
  });

  test('a non-finite number is reported as divergence', () => {
    const context = { layout: layoutOf([{ name: 't', shape: [2] }]), range: { low: 0, high: 2 }, unit };
    for (const bad of [Number.NaN, Number.POSITIVE_INFINITY]) {
      const diverged = { code: 'TRAINING_DIVERGED', field: 'training.learningRate' };
      const encode = () => code.encode(Float32Array.of(bad, 1), null, context);
      expect(encode).toThrow(expect.objectContaining({ failure: expect.objectContaining(diverged) }));
    }
  });

  test('mutated bytes decode to a valid delta or throw MESSAGE_INVALID', async () => {
    const mutation = fc.record({
      at: fc.nat(),
      xor: fc.integer({ min: 1, max: 255 }),
      cut: fc.constantFrom(0, 0, 1, 3),
      extra: fc.constantFrom(0, 0, 1),
      magnitudes: fc.option(
        fc.array(fc.oneof(fc.constantFrom(0, 1, -1, 0.5, Number.NaN, MAX_MAGNITUDE, 2 ** 40), fc.nat()), {
          maxLength: 4,
        }),
        { nil: null },
      ),
    });
    await fc.assert(
      fc.property(cases, fc.array(mutation, { maxLength: 3 }), ({ residual, positions, context }, mutations) => {
        let { magnitudes, payload } = code.encode(residual, positions, context).encoded;
        for (const { at, xor, cut, extra, magnitudes: others } of mutations) {
          const longer = new Uint8Array(Math.max(0, payload.length - cut) + extra);
          longer.set(payload.subarray(0, longer.length));
          payload = longer;
          if (payload.length > 0) payload[at % payload.length]! ^= xor;
          if (others !== null) magnitudes = others;
        }
        const delta = decodeOrRefuse(code, [...magnitudes], payload, context);
        if (delta !== null) expectSound(delta, context);
      }),
      { numRuns: 2000 },
    );
  });

  test('a payload with trailing bytes is rejected', async () => {
    await fc.assert(
      fc.property(cases, ({ residual, positions, context }) => {
        const { magnitudes, payload } = code.encode(residual, positions, context).encoded;
        const longer = new Uint8Array(payload.length + 1);
        longer.set(payload);
        expect(decodeOrRefuse(code, [...magnitudes], longer, context)).toBeNull();
      }),
    );
  });
});

test('every codec has a unique number, and an unknown number is rejected', () => {
  expect(new Set(updateCodecs.map((code) => code.id)).size).toBe(updateCodecs.length);
  for (const code of updateCodecs) expect(updateCodecById(code.id)).toBe(code);
  expect(() => updateCodecById(0)).toThrow(/code/);
});
