import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { Replica } from '../../../peer/replica/replica.ts';
import { ReturnedUpdates, shrink } from '../../../peer/replica/returned-updates.ts';
import type { Delta } from '../../../src/sum/delta.ts';

const unit = 2 ** -4;
const former = 'a/0000000000000001';
const present = 'a/0000000000000002';

const dense = (...values: number[]): Delta => ({ positions: null, offset: 0, values: Int32Array.from(values) });

test('shrinking moves an entry toward zero by at most the value, and never past zero', () => {
  const entry = fc.integer({ min: -100, max: 100 });
  fc.assert(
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

describe('a replica', () => {
  const replicaOf = (origin: string) => new Replica(new Int32Array(2), { unit, origin, hashSeed: 1 });
  const held = ({ sum, residual }: Replica) => [...residual].map((value, i) => value / unit + sum.values[i]!);

  test('puts dropped own updates back into the residual, conserving the total', () => {
    const replica = replicaOf(former!);
    replica.residual.set([8 * unit, 3 * unit]);
    const other = replicaOf('b/0000000000000001').sum.snapshot();
    const empty = { ...other, values: other.values.slice() };
    replica.publish(dense(5, 1));
    replica.publish(dense(2, 1));
    const before = held(replica);
    replica.adopt(empty);
    replica.abandonOrigin(0, [dense(5, 1), dense(2, 1)], present!);
    expect(held(replica)).toEqual(before);
    expect(replica.origin).toBe(present);
    expect(replica.publish(dense(1, 0))).toBe(1);
    // Another peer still had the first of them.
    replica.apply({ origin: former!, from: 0, to: 1, delta: dense(5, 1) });
    expect(held(replica)).toEqual(before);
    expect(replica.state().abandoned).toEqual([[former, 1]]);
  });

  test('discards a restored residual when it adopts a snapshot with later own updates', () => {
    const replica = replicaOf(present!);
    const state = replicaOf(former!).state();
    replica.restore({ ...state, residual: Float32Array.of(1, 2) });
    const other = replicaOf('b/0000000000000001');
    other.apply({ origin: 'b/0000000000000001', from: 0, to: 1, delta: dense(9, 9) });
    expect(replica.adopt(other.sum.snapshot())).toBe(false);
    expect([...replica.residual]).toEqual([1, 2]);
    other.apply({ origin: former!, from: 0, to: 1, delta: dense(9, 9) });
    expect(replica.adopt(other.sum.snapshot())).toBe(true);
    expect([...replica.residual]).toEqual([0, 0]);
    expect([...replica.sum.values]).toEqual([18, 18]);
    expect(replica.sum.isConsistent()).toBe(true);
  });

  describe('corrects the residual only once for an update that comes back again after an adoption', () => {
    const empty = () => structuredClone(replicaOf('b/0000000000000001').sum.snapshot());
    const back = { origin: former!, from: 0, to: 1, delta: dense(8, 0) };

    test('if the update was put back', () => {
      const replica = replicaOf(former!);
      replica.residual[0] = 8 * unit;
      replica.publish(back.delta);
      replica.adopt(empty());
      replica.abandonOrigin(0, [back.delta], present!);
      for (let times = 0; times < 3; times++) {
        replica.apply(back);
        expect([replica.sum.values[0], replica.residual[0]]).toEqual([8, 0]);
        replica.adopt(empty());
      }
      // A snapshot that contains the update does not discard later steps.
      replica.residual[0] = unit;
      const other = replicaOf('b/0000000000000001');
      other.apply(back);
      replica.adopt(other.sum.snapshot());
      expect(replica.residual[0]).toBe(unit);
    });

    test('if a checkpoint was restored, even after a second restart', () => {
      const replica = replicaOf(present!);
      replica.restore({ ...replicaOf(former!).state(), residual: Float32Array.of(20 * unit, 0) });
      for (let times = 0; times < 3; times++) {
        replica.apply(back);
        expect(replica.residual[0]).toBe(12 * unit);
        replica.adopt(empty());
      }
      const next = replicaOf('a/0000000000000003');
      next.restore(replica.state());
      next.apply(back);
      expect(next.residual[0]).toBe(12 * unit);
    });

    test('if the checkpoint already contained the update', () => {
      const before = replicaOf(former!);
      before.residual[0] = 20 * unit;
      before.publish(back.delta);
      const replica = replicaOf(present!);
      replica.restore(before.state());
      replica.adopt(empty());
      replica.apply(back);
      expect(replica.residual[0]).toBe(12 * unit);
    });
  });

  test('subtracts nothing more from a residual that was discarded', () => {
    const replica = replicaOf(present!);
    replica.restore({ ...replicaOf(former!).state(), residual: Float32Array.of(20 * unit, 0) });
    const other = replicaOf('b/0000000000000001');
    other.apply({ origin: former!, from: 0, to: 1, delta: dense(8, 0) });
    replica.adopt(other.sum.snapshot());
    replica.residual[0] = 5 * unit;
    replica.apply({ origin: former!, from: 1, to: 2, delta: dense(3, 0) });
    expect(replica.residual[0]).toBe(5 * unit);
  });
});
