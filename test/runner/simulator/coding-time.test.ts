import { expect, test } from 'vitest';
import type { Sidecar } from '../../../loop/sidecar/sidecar.ts';
import { joinOn } from '../../../loop/simulator/simulate-loop.ts';
import { VirtualLoops } from '../../../loop/simulator/virtual-loops.ts';
import { CodingTime, syncWorkMs } from '../../../runner/simulator/coding-time.ts';
import type { Coding } from '../../../src/config/simulation.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { sleep } from '../../../src/system/clock.ts';
import { VirtualClock } from '../../../src/system/virtual-clock.ts';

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

test.each([
  ['overlapped', true, 0.75],
  ['overlapped', false, 1],
  ['blocking', true, 1],
] as const)(
  'with %s coding (in the background: %s), a loop waits for %d of the work',
  async (kind, isInBackground, share) => {
    const clock = new VirtualClock(0);
    const coding = new CodingTime(clock, kind, 1e8);
    const sidecar = { activity: { peersInReach: 2, estimate: { plan: { passRounds: 12, rate: 0.02 } } } } as Sidecar;
    const workMs = syncWorkMs(sidecar.activity, 1e8, coding.costs!);
    const round = async () => {
      coding.charge(sidecar.activity, isInBackground);
      await coding.beforeStep();
      await sleep(clock, workMs / 4);
      return coding.beforeSync();
    };
    expect((await clock.run(round())) / workMs).toBeCloseTo(share);
  },
);
