/** @module-tag slow */
import { expect, test } from 'vitest';
import { LoopWorld } from '../../support/loop-world.ts';

test.each([
  [16, 17],
  [17, 16],
])(
  'a swarm of %i loops admits a late joiner that expects %i, and so chooses the other topology',
  async (planned, expected) => {
    const world = new LoopWorld();
    await world.run(async () => {
      const join = (shard: number, peers: number) => world.join(`peer-${shard}`, { peers, shard, join: 'peer-0' });
      const loops = await Promise.all(Array.from({ length: planned }, (_, shard) => join(shard, planned)));
      const finishing = loops.map((loop) => loop.finish(30));
      await world.pass(2_000);
      const late = await join(planned, expected);
      const results = await Promise.all([...finishing, late.finish(10)]);
      expect(results.every(({ isComplete }) => isComplete)).toBe(true);
      expect(new Set(results.map(({ report }) => report.fingerprint)).size).toBe(1);
      expect(results[0]!.report.applied[late.name]).toBeGreaterThan(0);
      expect(
        [...loops, late].flatMap(({ warnings }) => warnings).filter((code) => code !== 'SLOWER_THAN_ONE_MACHINE'),
      ).toEqual([]);
    });
  },
);
