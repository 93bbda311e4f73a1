import { expect, onTestFinished, test, vi } from 'vitest';
import { effectivePeers } from '../../../peer/sync/fairness.ts';
import { LearningRule } from '../../../peer/sync/rule/learning-rule.ts';
import { LoopWorld } from '../../support/loop-world.ts';

const times = (count: number, speed: number) => new Array<number>(count).fill(speed);

test.each([
  ['equal peers count in full', 16, times(16, 1), 16],
  ['slow peers hardly count', 16, [...times(8, 1), ...times(8, 0.05)], 8.8],
  ['a slow peer gets the same number', 16, [...times(8, 20), ...times(8, 1)], 8.8],
  ['peers of unknown speed count in full', 16, times(8, 1), 16],
  ['speeds do not matter in a small swarm', 3, [1, 0.1, 0.1], 3],
])('%s', (_, members, speeds, expected) => {
  expect(effectivePeers(members, speeds)).toBeCloseTo(expected, 1);
});

test('the rule follows the measured speeds, and peers that leave', () => {
  const syncs = vi.spyOn(LearningRule.prototype, 'beginSync');
  onTestFinished(() => syncs.mockRestore());
  const world = new LoopWorld(undefined, { size: 1024, streaming: 'auto' });
  return world.run(async () => {
    const loops = await world.joinAll(8, (shard) => ({ stepMs: shard < 6 ? 50 : 500 }));
    await Promise.all(loops.map((loop, shard) => loop.train(shard < 6 ? 100 : 9)));
    expect(syncs.mock.lastCall![0]).toMatchObject({ members: 8, effectivePeers: expect.closeTo(6.4, 0) });

    await Promise.all(loops.slice(5).map(({ sidecar }) => sidecar.stop()));
    await Promise.all(loops.slice(0, 5).map((loop) => loop.train(40)));
    expect(syncs.mock.lastCall![0].effectivePeers).toBeCloseTo(5, 0);
  });
});
