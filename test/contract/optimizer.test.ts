import * as core from '@tensorflow/tfjs-core';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { MAX_STATE_PER_PARAMETER } from '../../peer/checkpoint/checkpoint.ts';
import { seededRandom } from '../../src/support/random.ts';
import type { Optimizer } from '../../trainer/optimizers/optimizer.ts';
import { optimizers } from '../../trainer/optimizers/optimizers.ts';
import { useCpuBackend } from '../support/cpu-backend.ts';
import { layoutOf } from '../support/layouts.ts';
import { stepInput } from '../support/step-input.ts';
import { ToyOptimizer } from '../support/toy-optimizer.ts';

const layout = layoutOf([
  { name: 'kernel', shape: [6, 5] },
  { name: 'bias', shape: [10] },
]);
const SIZE = layout.size;
const RATE = 0.05;
const settings = { momentum: 0.9 };

// Muon runs its matrix products on this backend.
beforeAll(() => useCpuBackend());

optimizers.set('toy', {
  create: (layout) => new ToyOptimizer(layout),
  defaults: { learningRate: 0.02 },
});
afterAll(() => optimizers.delete('toy'));

/** Yields a reproducible sequence of random gradients. */
function* gradients(seed = 1): Generator<Float32Array, never> {
  const random = seededRandom(seed);
  while (true) yield Float32Array.from({ length: SIZE }, () => random.normal());
}

/** Takes steps on random gradients, and returns their sum. */
function walk(optimizer: Optimizer, steps: number, seed?: number): Float32Array {
  const into = new Float32Array(SIZE);
  const noise = gradients(seed);
  for (let step = 0; step < steps; step++) optimizer.step(stepInput(noise.next().value, RATE), into, null);
  return into;
}

function expectClose(actual: Float32Array, expected: Float32Array): void {
  expected.forEach((value, i) => expect(actual[i]).toBeCloseTo(value, 5));
}

const every = (values: Iterable<number>, holds: (value: number, index: number) => boolean) => [...values].every(holds);

describe.each([...optimizers])('optimizer contract: %s', (_name, { create, onDevice }) => {
  const fresh = () => create(layout, settings);

  if (onDevice)
    test('takes the same steps on a device, clipped and with decay', () => {
      const decaying = { ...settings, decay: 0.1 };
      const host = create(layout, decaying);
      const device = onDevice!(layout, decaying);
      const noise = gradients();
      const weights = gradients(5).next().value;
      const clip = 0.7;
      let state: core.Tensor[] = host.state.map((vector) => core.tensor1d(vector.slice()));
      for (let step = 0; step < 4; step++) {
        const gradient = noise.next().value;
        const input = { gradient: core.tensor1d(gradient), clip: core.scalar(clip), weights: core.tensor1d(weights) };
        const [latest, ...next] = core.tidy(() => device.step(core, { ...input, rate: core.scalar(RATE), state }));
        const moved = new Float32Array(SIZE);
        host.step({ gradient: gradient.slice(), clip, weights, rate: RATE }, moved, null);
        expectClose(
          latest.dataSync<'float32'>(),
          moved.map((value) => -value),
        );
        next.forEach((vector, i) => expectClose(vector.dataSync<'float32'>(), host.state[i]!));
        state = next;
      }
    });

  test('steps go downhill, and stay finite', () => {
    const optimizer = fresh();
    const target = gradients(7).next().value;
    const weights = new Float32Array(SIZE);
    const distance = () => Math.hypot(...weights.map((weight, i) => weight - target[i]!));
    const before = distance();
    for (let step = 0; step < 300; step++) {
      const gradient = weights.map((weight, i) => weight - target[i]!);
      optimizer.step(stepInput(gradient, RATE), weights, null);
      if (step === 0) expect(weights.reduce((sum, weight, i) => sum + weight * target[i]!, 0)).toBeGreaterThan(0);
    }
    expect(distance()).toBeLessThan(before / 2);
    optimizer.step(stepInput(new Float32Array(SIZE), RATE), weights, null);
    expect(every(weights, Number.isFinite)).toBe(true);
  });

  test('the same gradients always produce the same steps', () => {
    expect(walk(fresh(), 20)).toEqual(walk(fresh(), 20));
  });

  test('a checkpoint restores its complete state', () => {
    const former = fresh();
    const latter = fresh();
    walk(former, 10);
    const floats = former.state.reduce((sum, { length }) => sum + length, 0);
    expect(floats).toBeLessThanOrEqual(MAX_STATE_PER_PARAMETER * SIZE);
    for (const [index, vector] of former.state.entries()) latter.state[index]!.set(vector);
    expect(walk(latter, 10, 2)).toEqual(walk(former, 10, 2));
  });

  test('pruned entries do not move', () => {
    const optimizer = fresh();
    walk(optimizer, 10);
    const learns = (i: number) => i % 3 === 0;
    optimizer.clearPruned(Uint8Array.from({ length: SIZE }, (_, i) => Number(learns(i))));
    const kept = layout.tensors.map(({ offset, size }) =>
      Uint32Array.from({ length: size }, (_, k) => offset + k).filter(learns),
    );
    const noise = gradients(3);
    const into = new Float32Array(SIZE);
    optimizer.step(stepInput(noise.next().value, RATE), into, kept);
    expect(every(into, (value, i) => (value !== 0) === learns(i))).toBe(true);
  });

  test('after its state is cleared, it behaves like one that has had only zero gradients', () => {
    const rested = fresh();
    const idle = fresh();
    walk(rested, 10);
    for (let step = 0; step < 10; step++)
      idle.step(stepInput(new Float32Array(SIZE), RATE), new Float32Array(SIZE), null);
    rested.clearPruned(new Uint8Array(SIZE));
    expect(walk(rested, 3)).toEqual(walk(idle, 3));
  });

  test('sent entries either keep or clear their state, and other entries are unaffected', () => {
    const optimizer = fresh();
    const other = fresh();
    for (const each of [optimizer, other]) walk(each, 10);
    const positions = Uint32Array.of(1, 5, 30);
    optimizer.published({ positions, offset: 0, values: Int32Array.of(1, -1, 1) });
    optimizer.published({ positions: null, offset: 10, values: Int32Array.of(1, 1) });
    const sent = new Set([...positions, 10, 11]);
    const into = new Float32Array(SIZE);
    const unmasked = new Float32Array(SIZE);
    optimizer.step(stepInput(new Float32Array(SIZE), RATE), into, null);
    other.step(stepInput(new Float32Array(SIZE), RATE), unmasked, null);
    expect(every(into, (value, i) => value === unmasked[i] || (sent.has(i) && value === 0))).toBe(true);
  });

  test('weight decay affects only weight matrices, and only pulls them toward zero', () => {
    const optimizer = create(layout, { ...settings, weightDecay: 0.1 });
    const weights = gradients(5).next().value;
    const into = new Float32Array(SIZE);
    optimizer.step({ ...stepInput(new Float32Array(SIZE), RATE), weights }, into, null);
    const [kernel, bias] = layout.tensors.map(({ offset, size }) => into.subarray(offset, offset + size));
    expect(every(kernel!, (value, i) => value * weights[i]! <= 0)).toBe(true);
    expect(every(bias!, (value) => value === 0)).toBe(true);
  });

  test('a clipped gradient acts like a scaled-down one', () => {
    const gradient = gradients().next().value;
    const clipped = new Float32Array(SIZE);
    const shorter = new Float32Array(SIZE);
    const former = fresh();
    const latter = fresh();
    for (const clip of [1, 0.25]) {
      former.step({ ...stepInput(gradient, RATE), clip }, clipped, null);
      const short = gradient.map((value) => clip * value);
      latter.step(stepInput(short, RATE), shorter, null);
    }
    clipped.forEach((value, i) => expect(value).toBeCloseTo(shorter[i]!, 6));
  });

  test('a reset clears all state', () => {
    const optimizer = fresh();
    walk(optimizer, 10);
    optimizer.reset();
    expect(optimizer.state).toEqual(fresh().state);
    expect(walk(optimizer, 10, 2)).toEqual(walk(fresh(), 10, 2));
  });
});
