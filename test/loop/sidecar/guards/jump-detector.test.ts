import { expect, test } from 'vitest';
import { JumpDetector } from '../../../../loop/sidecar/guards/jump-detector.ts';
import { ChunkChange } from '../../../../peer/accumulator/vectors/chunk-change.ts';
import { concatenate } from '../../../../src/sum/tensor-layout.ts';
import { seededRandom } from '../../../../src/support/random.ts';

const SIZE = 1000;

/** Returns a function that syncs a random walk, as SGD without momentum takes, and returns whether it saw a jump. */
function randomWalk() {
  const detector = new JumpDetector(concatenate([{ name: 'weight', shape: [SIZE] }]));
  const random = seededRandom('walk');
  return (steps: number, { isLast = false, edit = 0 } = {}) => {
    const after = Float32Array.from({ length: SIZE }, () => edit + Math.sqrt(steps) * random.normal());
    if (isLast) detector.beginLast();
    const jumps = detector.jumpsIn(new ChunkChange(new Float32Array(SIZE), after, 0), steps);
    return detector.endSync() || jumps.length > 0;
  };
}

/** Returns how far SGD with a momentum of 0.9 and a linear warm-up moves from one step count to another. */
function warmUpChange(from: number, to: number): number {
  const sizeOf = (step: number) => (step * (1 - 0.9 ** step)) / (1 - 0.9);
  return Array.from({ length: to - from }, (_, index) => sizeOf(from + index + 1)).reduce((sum, size) => sum + size);
}

test('steps are no jumps, however the length of the rounds changes', () => {
  const sync = randomWalk();
  const rounds = [1, 63, ...Array(20).fill(64), 1, 64, ...Array(20).fill(64)];
  expect(rounds.filter((steps) => sync(steps))).toEqual([]);
  expect(sync(1, { isLast: true })).toBe(false);
});

test('an edit is a jump, and a smaller one is enough after the last step', () => {
  const sync = randomWalk();
  for (let round = 0; round < 20; round++) sync(4);
  expect([sync(4, { edit: 100 }), sync(4), sync(0, { isLast: true, edit: 20 })]).toEqual([true, false, true]);
});

test('the second change shows that the first was a jump', () => {
  const sync = randomWalk();
  expect([sync(1, { edit: 100 }), sync(1)]).toEqual([false, true]);
});

test.each([8, 32, 512])('a linear warm-up with momentum is no jump in a second sync of %i steps', (steps) => {
  const detector = new JumpDetector(concatenate([{ name: 'weight', shape: [1] }]));
  const jumpsOf = (count: number, change: number) =>
    detector.jumpsIn(new ChunkChange(Float32Array.of(0), Float32Array.of(change), 0), count);
  jumpsOf(1, warmUpChange(0, 1));
  detector.endSync();
  expect(jumpsOf(steps, warmUpChange(1, 1 + steps))).toEqual([]);
});

test.each([2, 4, 8])('a warm-up is no jump in a partition that its second pass has synced after step %i', (early) => {
  const detector = new JumpDetector(concatenate(['stem', 'body'].map((name) => ({ name, shape: [1] }))));
  const jumpsOf = (offset: number, from: number, to: number) => {
    const change = (offset === 0 ? 1 : 0.01) * warmUpChange(from, to);
    return detector.jumpsIn(new ChunkChange(Float32Array.of(0), Float32Array.of(change), offset), to - from);
  };
  const passOf = (...jumps: object[][]) => ({ jumps: jumps.flat(), wasJump: detector.endSync() });
  const passes = [
    passOf(jumpsOf(0, 0, 1), jumpsOf(1, 0, 1)),
    passOf(jumpsOf(0, 1, early), jumpsOf(1, 1, 12)),
    passOf(jumpsOf(0, early, early + 12), jumpsOf(1, 12, 24)),
  ];
  expect(passes).toEqual(Array(3).fill({ jumps: [], wasJump: false }));
});

test('the large steps of a head that the first pass has missed are no jump, but a later edit of it is', () => {
  const detector = new JumpDetector(concatenate(['body', 'head'].map((name) => ({ name, shape: [1] }))));
  const jumpsOf = (offset: number, change: number) =>
    detector.jumpsIn(new ChunkChange(Float32Array.of(0), Float32Array.of(change), offset), 8);
  jumpsOf(0, 1);
  detector.endSync();
  expect([jumpsOf(1, 50), detector.endSync(), jumpsOf(1, 50)]).toEqual([[], false, []]);
  expect(jumpsOf(1, 5_000)).toEqual([{ low: 1, high: 2 }]);
});

test.each([
  ['loaded weights are a jump', (from: number, to: number) => to - from, 1000, 1],
  ['a warm-up is no jump', warmUpChange, 0, 0],
])('if a run ends within its second pass, %s', (_, changeIn, edit, count) => {
  const detector = new JumpDetector(concatenate([{ name: 'weight', shape: [2] }]));
  const jumpsOf = (offset: number, from: number, to: number, more = 0) =>
    detector.jumpsIn(
      new ChunkChange(Float32Array.of(0), Float32Array.of(changeIn(from, to) + more), offset),
      to - from,
    );
  for (const offset of [0, 1]) jumpsOf(offset, 0, 1);
  detector.endSync();
  jumpsOf(0, 1, 20);
  detector.beginLast();
  expect([jumpsOf(0, 20, 40, edit).length, jumpsOf(1, 1, 40, edit).length]).toEqual([count, count]);
});
