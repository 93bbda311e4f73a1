import { expect, test } from 'vitest';
import { MeasuredGain } from '../../../../peer/sync/rule/measured-gain.ts';
import { seededRandom } from '../../../../src/support/random.ts';
import { LoopWorld } from '../../../support/loop-world.ts';

/** Runs passes in which a swarm undoes `undone * gain` of its last movement. */
function settle(gain: MeasuredGain, peers: number, undone: number): number {
  for (let pass = 0; pass < 200; pass++) {
    Object.assign(gain.response, { along: (-undone * gain.of(peers)) / peers, energy: 1 });
    gain.endPass(peers);
  }
  return gain.of(peers);
}

test.each([
  { peers: 16, undone: 0, gain: 1.3 },
  { peers: 16, undone: 0.25, gain: 0.4 },
  { peers: 16, undone: 100, gain: 1.3 / 16 },
  { peers: 4, undone: 100, gain: 1.3 },
])('the gain of $peers peers that undo $undone of their movement settles at $gain', ({ peers, undone, gain }) => {
  expect(settle(new MeasuredGain(), peers, undone)).toBeCloseTo(gain, 2);
});

test('a new or resumed peer starts cautiously, and the gain follows joins and departures at once', () => {
  const gain = new MeasuredGain();
  expect([2, 4, 16, 64].map((peers) => gain.of(peers))).toEqual([1.3, 1.3, 0.65, 0.325]);
  settle(gain, 16, 0.25);
  expect([4, 64].map((peers) => gain.of(peers))).toEqual([1.3, expect.closeTo(0.2, 2)]);
});

test.each([
  { pull: 0.02, bounds: [0, 0.4] },
  { pull: 0, bounds: [1, 1.3] },
])(
  'peers that correct $pull of their error per step report a gain within $bounds',
  { tags: 'slow' },
  async ({ pull, bounds }) => {
    const init = { size: 2 ** 12, initial: 0, stepMs: 100, streaming: 'pinned' } as const;
    const world = new LoopWorld(undefined, { ...init, shapes: [[64, 64]], measuresSteps: false });
    await world.run(async () => {
      const loops = await world.joinAll(12);
      const training = loops.map((loop, shard) => {
        const { weights } = loop;
        const random = seededRandom(shard);
        return loop.train(240, () => {
          for (let i = 0; i < weights.length; i++) weights[i]! += 0.01 * (random.uniform() - 0.5) - pull * weights[i]!;
        });
      });
      await Promise.all(training);
    });
    const { gain } = world.loops[0]!.events.findLast((event) => event.type === 'progress')!.progress;
    expect(gain).toBeGreaterThan(bounds[0]!);
    expect(gain).toBeLessThanOrEqual(bounds[1]!);
  },
);
