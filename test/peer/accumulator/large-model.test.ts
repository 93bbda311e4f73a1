import { expect, test } from 'vitest';
import { modelLayoutOf } from '../../../loop/sidecar/model-layout.ts';
import { sidecarConfigOf } from '../../../loop/sidecar/sidecar-config.ts';
import { UpdateQueue } from '../../../peer/accumulator/update-queue.ts';
import { Accumulator } from '../../../peer/accumulator/vectors/accumulator.ts';
import { UpdateEncoder } from '../../../peer/accumulator/vectors/update-encoder.ts';
import { decodeUpdate } from '../../../protocols/updates/frame.ts';
import { inlinePool } from '../../../src/kernels/job-pool.ts';
import { addInUnits, partitionRange } from '../../../src/sum/delta.ts';
import { LinearHash } from '../../../src/sum/fingerprint.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { VirtualClock } from '../../../src/system/virtual-clock.ts';

const UNIT = 2 ** -24;

const modelOf = (sizes: number[]) =>
  modelLayoutOf(
    sizes.map((size, index) => ({
      name: `${index}`,
      shape: [size],
      role: 'trainable',
      precision: 'float32',
      probe: [],
    })),
  );

const config = sidecarConfigOf(modelOf([2 ** 30 + 7, 2 ** 30 + 11, 2 ** 22]), 2, null);
const { layout } = config;
const { partitions } = config.exchange;
const range = partitionRange(partitions - 1, partitions, layout.size);
const position = range.low + 12_345;

// Only the pages that are written take memory.
const accumulator = new Accumulator(new Int32Array(layout.size), {
  unit: UNIT,
  origin: 'a/0000000000000001',
  hashSeed: 1,
});
const { residual } = accumulator;
const HEADER = { from: 0, to: 1, samples: 0, publishedAtMs: 0, residualMs: 0, fingerprint: null, signature: null };

async function published(rate: number, isStreamed: boolean) {
  residual[position] = 0.5;
  const host = { accumulator, memory: null };
  const encoder = new UpdateEncoder(
    { host, pool: inlinePool, clock: new VirtualClock(), random: seededRandom(1) },
    config,
  );
  return encoder.encode({ partition: partitions - 1, partitions, samples: 0 }, { rate, isStreamed });
}

test.each([
  ['the dead-zone code', 0.1, true],
  ['top-k with signs', 0.1, false],
  ['a dense code', 4.125, false],
])('an update in %s moves an entry beyond position 2^31', async (_, rate, isStreamed) => {
  const { encoded, delta, ...frame } = await published(rate, isStreamed);
  const received = decodeUpdate({ ...HEADER, ...frame, ...encoded }, layout, UNIT);
  addInUnits(residual, received, -UNIT);
  expect(position).toBeGreaterThan(2 ** 31);
  expect(residual[position]).toBeCloseTo(0, 1);

  const values = Int32Array.of(Math.round((0.5 - residual[position]!) / UNIT));
  const hash = new LinearHash(1);
  expect(hash.ofDelta(received)).toEqual(hash.ofDelta(delta));
  if (received.positions === null) return;
  expect(hash.ofDelta(received)).toEqual(hash.ofDelta({ positions: null, offset: position, values }));
  const queue = new UpdateQueue(layout.size);
  queue.add(received);
  const sums: number[][] = [];
  queue.drain(range, (...entry) => sums.push(entry));
  expect(sums).toEqual([[position, values[0]]]);
});

test('a frame that covers more positions than a slice can hold is invalid', () => {
  const frame = { ...HEADER, partition: 0, partitions: 1, code: 8, magnitudes: [], payload: new Uint8Array(8) };
  expect(() => decodeUpdate(frame, layout, UNIT)).toThrow('too large a partition');
});

test('a single tensor of 2^31 entries is refused by name', () => {
  expect(() => modelOf([2 ** 31])).toThrow('0 has more than 2147483647 entries');
});
