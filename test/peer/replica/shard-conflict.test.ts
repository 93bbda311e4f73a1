import { expect, test } from 'vitest';
import { ShardConflict } from '../../../peer/replica/shard-conflict.ts';
import { seededRandom } from '../../../src/support/random.ts';

const SIZE = 100_000;

/** Each update is a multiple of one fixed direction, plus noise. */
function levelOf(own: number, others: number, density: number, isCommon = true): number {
  const random = seededRandom('updates');
  const conflict = new ShardConflict(SIZE);
  const update = (pull: number) => {
    const positions = Uint32Array.from({ length: SIZE }, (_, i) => i).filter(() => random.uniform() < density);
    const values = Int32Array.from(positions, (i) => 1000 * ((i % 2 === 0 ? pull : -pull) + random.uniform() - 0.5));
    return { positions: density === 1 ? null : positions, offset: 0, values };
  };
  for (let window = 0; window < 6; window++) {
    conflict.published(update(own));
    conflict.received(update(others));
    conflict.endWindow(() => isCommon);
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

test('persistent updates of a sparse table or a private tensor are no conflict', () => {
  expect(levelOf(0.5, 0, 1, false)).toBe(0);
});
