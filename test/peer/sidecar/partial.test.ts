import { expect, test } from 'vitest';
import { partialResult } from '../../../peer/sidecar/finishing/partial-result.ts';
import { LoopWorld } from '../../support/loop-world.ts';

test.each([
  [2, ['SWARM_INCOMPLETE', 'SWARM_INCOMPLETE'], [false, false]],
  [3, ['SWARM_INCOMPLETE', undefined, undefined], [false, true, false]],
])('if one of %i peers is cut off, only a majority has a result', (peers, codes, mains) => {
  const world = new LoopWorld();
  return world.run(async () => {
    const loops = await world.joinAll(peers, (shard) => ({ state: `state${shard}` }));
    await Promise.all(loops.map((loop) => loop.train(4)));
    world.hub.partition('p0');
    const results = await Promise.all(loops.map((loop) => loop.finish(30)));
    expect(results.map(({ report }) => partialResult(report, null)?.code)).toEqual(codes);
    expect(results.map(({ isMain }) => isMain)).toEqual(mains);
    for (const { error } of loops) expect(error).toBeLessThan(0.1);
  });
});

test('a site that starts late, or has left before a restart, is not missing', () => {
  const world = new LoopWorld();
  return world.run(async () => {
    const init = { peers: 2, shard: 0, state: 'state' };
    const first = await world.join('p0', init);
    await first.train(4);
    const late = await world.join('p1', { peers: 2, shard: 1, join: 'p0' });
    await Promise.all([first.train(10), late.train(10)]);
    for (const { sidecar } of [late, first]) await sidecar.leave('the test says so').then(() => sidecar.stop());
    const { report } = await (await world.join('p0', init)).finish(4);
    expect(partialResult(report, null)).toBeNull();
  });
});
