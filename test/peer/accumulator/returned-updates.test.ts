import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { Accumulator } from '../../../peer/accumulator/vectors/accumulator.ts';
import { ReturnedUpdates, shrink } from '../../../peer/accumulator/vectors/returned-updates.ts';
import type { Delta } from '../../../src/sum/delta.ts';

const unit = 2 ** -4;
const former = 'a/0000000000000001';
const present = 'a/0000000000000002';

const dense = (...values: number[]): Delta => ({ positions: null, offset: 0, values: Int32Array.from(values) });

test('shrinking moves an entry toward zero by at most the value, and never past zero', async () => {
  const entry = fc.integer({ min: -100, max: 100 });
  await fc.assert(
    fc.property(entry, entry, (held, value) => {
      const residual = Float32Array.of(held * unit);
      shrink(residual, dense(value), unit);
      // The sign of zero does not matter here.
      const after = residual[0]! / unit + 0;
      const sameSign = held * value > 0;
      expect(after).toBe((sameSign ? Math.sign(held) * Math.max(0, Math.abs(held) - Math.abs(value)) : held) + 0);
    }),
  );
});

describe('an own update that comes back', () => {
  test('shrinks the residual after a checkpoint was restored', () => {
    const residual = Float32Array.of(5 * unit, 2 * unit, -3 * unit);
    new ReturnedUpdates({ restored: true, abandoned: [], returned: [] }).onReturned(
      former!,
      7,
      dense(4, 4, 4),
      residual,
      unit,
    );
    expect([...residual]).toEqual([unit, 0, -3 * unit]);
  });

  test('is subtracted in full if it was put back, and not at all if it was lost', () => {
    const past = new ReturnedUpdates({ restored: true, abandoned: [[former!, 6]], returned: [] });
    const residual = Float32Array.of(5 * unit, 2 * unit, -3 * unit);
    past.onReturned(former!, 6, dense(1, 1, 1), residual, unit);
    past.onReturned(former!, 7, dense(4, 4, 4), residual, unit);
    expect([...residual]).toEqual([unit, -2 * unit, -7 * unit]);
  });

  test('leaves the residual unchanged if the earlier process left no checkpoint', () => {
    const residual = Float32Array.of(unit);
    new ReturnedUpdates({ restored: false, abandoned: [], returned: [] }).onReturned(
      former!,
      1,
      dense(4),
      residual,
      unit,
    );
    expect([...residual]).toEqual([unit]);
  });
});

describe('an accumulator', () => {
  const replicaOf = (origin: string) => new Accumulator(new Int32Array(2), { unit, origin, hashSeed: 1 });
  const held = ({ sum, residual }: Accumulator) => [...residual].map((value, i) => value / unit + sum.values[i]!);

  test('puts dropped own updates back into the residual, conserving the total', () => {
    const accumulator = replicaOf(former!);
    accumulator.residual.set([8 * unit, 3 * unit]);
    const other = replicaOf('b/0000000000000001').sum.snapshot();
    const empty = { ...other, values: other.values.slice() };
    accumulator.publish(dense(5, 1));
    accumulator.publish(dense(2, 1));
    const before = held(accumulator);
    accumulator.adopt(empty);
    accumulator.abandonOrigin(0, [dense(5, 1), dense(2, 1)], present!);
    expect(held(accumulator)).toEqual(before);
    expect(accumulator.origin).toBe(present);
    expect(accumulator.publish(dense(1, 0))).toBe(1);
    // Another peer still had the first of them.
    accumulator.apply({ origin: former!, from: 0, to: 1, delta: dense(5, 1) });
    expect(held(accumulator)).toEqual(before);
    expect(accumulator.state().abandoned).toEqual([[former, 1]]);
  });

  test('discards a restored residual when it adopts a snapshot with later own updates', () => {
    const accumulator = replicaOf(present!);
    const state = replicaOf(former!).state();
    accumulator.restore({ ...state, residual: Float32Array.of(1, 2) });
    const other = replicaOf('b/0000000000000001');
    other.apply({ origin: 'b/0000000000000001', from: 0, to: 1, delta: dense(9, 9) });
    expect(accumulator.adopt(other.sum.snapshot())).toBe(false);
    expect([...accumulator.residual]).toEqual([1, 2]);
    other.apply({ origin: former!, from: 0, to: 1, delta: dense(9, 9) });
    expect(accumulator.adopt(other.sum.snapshot())).toBe(true);
    expect([...accumulator.residual]).toEqual([0, 0]);
    expect([...accumulator.sum.values]).toEqual([18, 18]);
    expect(accumulator.sum.isConsistent()).toBe(true);
  });

  describe('corrects the residual only once for an update that comes back again after an adoption', () => {
    const empty = () => structuredClone(replicaOf('b/0000000000000001').sum.snapshot());
    const back = { origin: former!, from: 0, to: 1, delta: dense(8, 0) };

    test('if the update was put back', () => {
      const accumulator = replicaOf(former!);
      accumulator.residual[0] = 8 * unit;
      accumulator.publish(back.delta);
      accumulator.adopt(empty());
      accumulator.abandonOrigin(0, [back.delta], present!);
      for (let times = 0; times < 3; times++) {
        accumulator.apply(back);
        expect([accumulator.sum.values[0], accumulator.residual[0]]).toEqual([8, 0]);
        accumulator.adopt(empty());
      }
      // A snapshot that contains the update does not discard later steps.
      accumulator.residual[0] = unit;
      const other = replicaOf('b/0000000000000001');
      other.apply(back);
      accumulator.adopt(other.sum.snapshot());
      expect(accumulator.residual[0]).toBe(unit);
    });

    test('if a checkpoint was restored, even after a second restart', () => {
      const accumulator = replicaOf(present!);
      accumulator.restore({ ...replicaOf(former!).state(), residual: Float32Array.of(20 * unit, 0) });
      for (let times = 0; times < 3; times++) {
        accumulator.apply(back);
        expect(accumulator.residual[0]).toBe(12 * unit);
        accumulator.adopt(empty());
      }
      const next = replicaOf('a/0000000000000003');
      next.restore(accumulator.state());
      next.apply(back);
      expect(next.residual[0]).toBe(12 * unit);
    });

    test('if the checkpoint already contained the update', () => {
      const before = replicaOf(former!);
      before.residual[0] = 20 * unit;
      before.publish(back.delta);
      const accumulator = replicaOf(present!);
      accumulator.restore(before.state());
      accumulator.adopt(empty());
      accumulator.apply(back);
      expect(accumulator.residual[0]).toBe(12 * unit);
    });
  });

  test('subtracts nothing more from a residual that was discarded', () => {
    const accumulator = replicaOf(present!);
    accumulator.restore({ ...replicaOf(former!).state(), residual: Float32Array.of(20 * unit, 0) });
    const other = replicaOf('b/0000000000000001');
    other.apply({ origin: former!, from: 0, to: 1, delta: dense(8, 0) });
    accumulator.adopt(other.sum.snapshot());
    accumulator.residual[0] = 5 * unit;
    accumulator.apply({ origin: former!, from: 1, to: 2, delta: dense(3, 0) });
    expect(accumulator.residual[0]).toBe(5 * unit);
  });
});
