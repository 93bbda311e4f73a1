import { expect, test } from 'vitest';
import { joinOn } from '../../../api/swarm/simulate-loop.ts';
import { VirtualLoops } from '../../../runner/simulator/virtual-loops.ts';
import type { Coding } from '../../../scenarios/simulation.ts';
import { seededRandom } from '../../../src/support/random.ts';

/** Returns the virtual time of 24 steps of 1 ms, for two loops with 65,536 parameters. */
async function trainingMs(coding: Coding): Promise<number> {
  const init = { seed: 1, peers: 2, links: { latencyMs: 0 }, model: { stepMs: 1, evaluationMs: 0 }, faults: [] };
  const loops: VirtualLoops<number> = new VirtualLoops({ ...init, coding, onEvent() {} }, async (machine) => {
    const [w, random] = [new Float32Array(2 ** 16), seededRandom(machine.index)];
    const swarm = await joinOn(machine)({ tensors: { w }, onWarning() {} });
    const startMs = loops.simulator.clock.nowMs();
    for (let step = 0; step < 24; step++) {
      w.set(w.map((value) => value + 0.001 * random.normal()));
      await swarm.step();
    }
    const ms = loops.simulator.clock.nowMs() - startMs;
    await swarm.finish();
    return ms;
  });
  return (await loops.run())[0]!;
}

test('charged coding holds up a loop with fast steps, and free coding does not', async () => {
  expect(await trainingMs('blocking')).toBeGreaterThan(1.1 * (await trainingMs('free')));
});
