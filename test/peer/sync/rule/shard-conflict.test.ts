import { expect, test } from 'vitest';
import { ShardConflict } from '../../../../peer/sync/rule/shard-conflict.ts';
import { concatenate } from '../../../../src/sum/tensor-layout.ts';
import { seededRandom } from '../../../../src/support/random.ts';

const SIZE = 100_000;

/** Each update is a multiple of one fixed direction, plus noise. */
function levelOf(own: number, others: number, density: number, isCommon = true, isLargeSwarm = false): number {
  const random = seededRandom('updates');
  const conflict = new ShardConflict(concatenate([{ name: 'weight', shape: [SIZE] }]));
  const update = (pull: number) => {
    const positions = Uint32Array.from({ length: SIZE }, (_, i) => i).filter(() => random.uniform() < density);
    const values = Int32Array.from(positions, (i) => 1000 * ((i % 2 === 0 ? pull : -pull) + random.uniform() - 0.5));
    return { positions: density === 1 ? null : positions, offset: 0, values };
  };
  for (let window = 0; window < 6; window++) {
    conflict.published(update(own));
    conflict.received(update(others));
    conflict.endWindow(() => isCommon, isLargeSwarm);
  }
  return conflict.level;
}

test.each([1, 0.1])('only opposite and persistent updates are a conflict, at a density of %f', (density) => {
  expect(levelOf(0.5, -0.5, density)).toBe(1);
  expect(levelOf(0.5, 0.5, density)).toBe(0);
  expect(levelOf(0, 0, density)).toBe(0);
});

test('persistent updates that the others do not follow are a conflict too', () => {
  expect(levelOf(0.5, 0, 1)).toBe(1);
});

test('in a large swarm, persistent updates are no conflict while the others follow them weakly', () => {
  expect(levelOf(0.5, 0.1, 0.1, true, true)).toBe(0);
  expect(levelOf(0.5, 0, 0.1, true, true)).toBe(1);
});

test('persistent updates of a sparse table or a private tensor are no conflict', () => {
  expect(levelOf(0.5, 0, 1, false)).toBe(0);
});

test.each([
  { bias: -1, weight: 1, level: 0 },
  { bias: 1, weight: -1, level: 1 },
])('one bias does not decide for a model that is mostly unused: %j', ({ bias, weight, level }) => {
  const sizes = { bias: 256, weight: 2048, unused: 2 ** 23 };
  const conflict = new ShardConflict(
    concatenate(Object.entries(sizes).map(([name, size]) => ({ name, shape: [size] }))),
  );
  const update = (biasSign: number, weightSign: number) => {
    const values = new Int32Array(sizes.bias + sizes.weight).fill(100 * weightSign).fill(biasSign, 0, sizes.bias);
    return { positions: null, offset: 0, values };
  };
  for (let window = 0; window < 6; window++) {
    conflict.published(update(1, 1));
    conflict.received(update(bias, weight));
    conflict.endWindow(() => true);
  }
  expect(conflict.level).toBe(level);
});

test.each([
  { isCorrected: true, disagreedAtFirst: true },
  { isCorrected: false, disagreedAtFirst: false },
])('agreement counts unless control variates have brought it about: %j', ({ isCorrected, disagreedAtFirst }) => {
  const conflict = new ShardConflict(concatenate([{ name: 'weight', shape: [2] }]));
  const update = (...values: number[]) => ({ positions: null, offset: 0, values: Int32Array.from(values) });
  for (let window = 0; window < 3; window++) {
    conflict.published(update(1, 0));
    conflict.received(window < 2 ? update(0, 1) : update(1, 0));
    conflict.endWindow(() => true, false, window === 2 && isCorrected);
  }
  expect(conflict.disagreedAtFirst).toBe(disagreedAtFirst);
});
