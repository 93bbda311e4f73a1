/** @module-tag slow */
import { describe, expect, test, vi } from 'vitest';
import type { SidecarResult } from '../../../loop/sidecar/finishing/loop-ending.ts';
import { partialResult } from '../../../loop/sidecar/finishing/partial-result.ts';
import { PARTITION_PARAMETERS } from '../../../peer/accumulator/accumulator-host.ts';
import { decodeStatus } from '../../../protocols/status/messages.ts';
import { SimulatedNetwork } from '../../../protocols/transports/simulated/simulated-network.ts';
import { asBytes } from '../../../src/support/bytes.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { runAtOnce } from '../../../src/support/sliced-task.ts';
import { failureOf } from '../../support/failures.ts';
import { LoopWorld } from '../../support/loop-world.ts';
import { SimulatedLoop } from '../../support/simulated-loops.ts';

function scenario(name: string, body: (world: LoopWorld, isStreamed: boolean) => Promise<void>): void {
  test.each(['never', 'always'] as const)(`${name} (streaming: %s)`, (streaming) => {
    const world = new LoopWorld(undefined, { streaming });
    return world.run(() => body(world, streaming === 'always'));
  });
}

const trainAll = (loops: readonly SimulatedLoop[], steps: number) =>
  Promise.all(loops.map((loop) => loop.train(steps)));

function expectOneModel(loops: readonly SimulatedLoop[], results: readonly SidecarResult[]): void {
  // The simulated loops all take the same steps.
  const harmless = ['PEER_LATE', 'TOO_FAR_BEHIND', 'SLOWER_THAN_ONE_MACHINE'];
  expect(loops.flatMap(({ warnings }) => warnings).filter((code) => !harmless.includes(code))).toEqual([]);
  expect(results.map(({ isComplete }) => isComplete)).not.toContain(false);
  expect(new Set(results.map(({ report }) => report.fingerprint)).size).toBe(1);
  for (const { weights, buffer, constant } of loops) {
    expect(Buffer.compare(asBytes(weights), asBytes(loops[0]!.weights))).toBe(0);
    expect([buffer[0], constant]).toEqual([loops[0]!.buffer[0], loops[0]!.constant]);
  }
}

async function finishAll(loops: readonly SimulatedLoop[], steps = 0): Promise<SidecarResult[]> {
  const results = await Promise.all(loops.map((loop) => loop.finish(steps)));
  expectOneModel(loops, results);
  return results;
}

describe('at the start', () => {
  scenario('peers adopt the weights and frozen tensors of shard 0, and learn together', async (world) => {
    const loops = await world.joinAll(3);
    expect(loops.map(({ weights, constant }) => [weights[5], constant])).toEqual(Array(3).fill([0, 1]));
    await finishAll(loops, 60);
    expect(loops[0]!.error).toBeLessThan(0.01);
  });

  scenario('float32 weights take precedence, and rounding is not published as learning', async (world) => {
    const initial = Math.fround(0.1);
    const loops = await world.joinAll(2, (shard) => (shard === 0 ? { precision: 'bfloat16' } : { initial }));
    expect(loops.map(({ weights }) => weights[0])).toEqual([0.10009765625, initial]);
    const { sidecar, weights } = loops[0]!;
    runAtOnce(sidecar.sync.upload(weights, 0, null));
    await sidecar.sync.commit({ steps: 1, optimizer: 'linear', gradient: [] });
    runAtOnce(sidecar.sync.download({ values: weights.slice(), isCorrection: false }, 0));
    await finishAll(loops);
    expect(weights[0]).toBe(initial);
  });
});

describe('a joiner', () => {
  scenario(
    'whose only contact crashes while it starts waits for it, and takes the initial weights of the swarm',
    async (world) => {
      const [contact, other] = await world.joinAll(2);
      await trainAll([contact!, other!], 20);
      world.hub.block(['p1', 'late'], ['p1', 'late']);
      const joining = world.join('late', { peers: 3, shard: 2, join: 'p0' });
      const hasMet = () => world.loops[2]!.events.some(({ type }) => type === 'member');
      while (!hasMet()) await world.pass(1);
      await world.pass(25);
      await contact!.crash();
      await world.pass(5_000);
      world.hub.block([], []);
      await world.join('p0', { peers: 2, shard: 0, initial: 9, join: 'p1' });
      expect((await joining).initial).toBe(other!.initial);
    },
  );

  for (let delayMs = 40; delayMs <= 160; delayMs += 20) {
    scenario(`that loses the swarm after ${delayMs} ms still takes its initial weights`, async (world) => {
      const first = await world.join('p0', { peers: 1, shard: 0 });
      await first.train(20);
      world.clock.after(delayMs, () => world.hub.partition('p1'));
      world.clock.after(10_000, () => world.hub.partition());
      const late = await world.join('p1', { peers: 2, shard: 1, join: 'p0' });
      expect(late.initial).toBe(first.initial);
    });
  }
});

describe('resuming', () => {
  scenario('the weights of the furthest loop win, and each goes on from its own step', async (world) => {
    const loops = await world.joinAll(3, (shard) => ({ step: [0, 300, 50][shard]! }));
    expect(loops.map(({ weights }) => weights[0])).toEqual([1, 1, 1]);
    expect(loops.map(({ steps }) => steps)).toEqual([300, 300, 50]);
    expect(loops.map(({ warnings }) => warnings)).toEqual([[], [], ['WEIGHTS_REPLACED']]);
  });

  scenario(
    'a peer goes on from its own step if it has missed the messages of the one that waited for it',
    async (world) => {
      const { publish } = SimulatedNetwork.prototype;
      using _losing = vi.spyOn(SimulatedNetwork.prototype, 'publish').mockImplementation(function (
        this: SimulatedNetwork,
        topic,
        data,
      ) {
        const isLost =
          this.self === 'p1' && topic.includes('/status/') && decodeStatus(data, 'p1').state !== 'training';
        if (!isLost) publish.call(this, topic, data);
      });
      const loops = await world.joinAll(2, (shard) => ({ step: [250, 300][shard]! }));
      expect(loops.map(({ steps }) => steps)).toEqual([250, 300]);
    },
  );

  for (const shared of [{}, { maxSteps: 1000 }]) {
    scenario(
      `loops that resume from their latest checkpoints do not warn: ${JSON.stringify(shared)}`,
      async (world) => {
        const loops = await world.joinAll(3, (shard) => ({ ...shared, step: [300, 300, 250][shard]! }));
        await Promise.all(loops.map((loop) => loop.train(20)));
        await loops[2]!.crash();
        const restarted = await world.join('p2', { ...shared, peers: 3, shard: 2, join: 'p0', step: 250 });
        expect([...loops, restarted].flatMap(({ warnings }) => warnings)).not.toContain('WEIGHTS_REPLACED');
      },
    );
  }

  scenario('a slow peer resumes at its own step, and a state folder wins over loaded weights', async (world) => {
    const initOf = (shard: number) => ({ state: `state${shard}` });
    const [fast, slow] = await world.joinAll(2, initOf);
    await Promise.all([fast!.train(64), slow!.train(8)]);
    await Promise.all(
      [fast!, slow!].map(({ sidecar }) => sidecar.leave('the test says so').then(() => sidecar.stop())),
    );
    const loops = await world.joinAll(2, (shard) => ({ ...initOf(shard), step: 4 * shard }));
    expect(loops.map(({ steps }) => steps)).toEqual([64, 8]);
    expect(loops.map(({ warnings }) => warnings)).toEqual([[], ['WEIGHTS_REPLACED']]);
  });

  scenario('the first peer restarts with the same command at the step and weights of the swarm', async (world) => {
    const [crashed, other] = await world.joinAll(2);
    await trainAll([crashed!, other!], 100);
    await crashed!.crash();
    const training = other!.train(40);
    await world.pass(2_000);
    const restarted = await world.join('p0', { peers: 2, shard: 0, initial: 9 });
    expect(restarted.steps).toBeGreaterThanOrEqual(100);
    expect(restarted.error).toBeLessThan(0.01);
    await training;
  });
});

describe('runs stay apart', () => {
  scenario('a peer with another name is refused, and so is another script in a run without a name', async (world) => {
    const first = await world.join('p0', { peers: 1, shard: 0 });
    const place = { peers: 2, shard: 1, join: 'p0' };
    const { message } = await failureOf(world.join('named', { ...place, name: 'b' }), 'CONFIG_INVALID');
    expect(message).toMatch(/belongs to the run "b", but peer p0 to a run without a name/);
    await world.join('p1', place);
    expect(first.sidecar.activity.peersInReach).toBe(2);
    const other = world.join('other', { peers: 3, shard: 2, join: 'p0', script: 'other' });
    expect((await failureOf(other, 'CONFIG_INVALID')).message).toMatch(/runs "other", but the swarm runs "test"/);
  });

  for (const steps of [0, 10]) {
    scenario(`a second peer on a taken shard is refused after ${steps} steps`, async (world) => {
      const loops = await world.joinAll(3);
      await trainAll(loops, steps);
      const error = await failureOf(world.join('extra', { peers: 3, shard: 2, join: 'p0' }), 'CONFIG_INVALID');
      expect(error.message).toMatch(/^shard 2: is taken by the peer at /);
      await world.loops.at(-1)!.sidecar.stop();
      await trainAll(loops, 10);
      expect((await Promise.all(loops.map((loop) => loop.finish()))).every(({ isComplete }) => isComplete)).toBe(true);
    });
  }

  scenario('of two peers that start with one shard, one is refused', async (world) => {
    const join = (name: string) => world.join(name, { peers: 2, shard: 0, join: 'a' });
    const outcomes = await Promise.allSettled([join('a'), join('b')]);
    expect(outcomes.map(({ status }) => status)).toEqual(['fulfilled', 'rejected']);
  });

  for (const noise of [0, 0.1]) {
    scenario(`first steps with ${noise} noise are ${noise ? 'not ' : ''}taken for the same batches`, async (world) => {
      const loops = await world.joinAll(2, () => ({ initial: 0 }));
      const random = seededRandom('batches');
      // The second peer starts after the updates of the first have arrived.
      for (const loop of loops) {
        const { weights } = loop;
        await loop.train(3, () => weights.set(weights.map((value) => value + 0.01 * (1 + noise * random.normal()))));
      }
      await world.pass(1_000);
      expect(loops.map(({ warnings }) => warnings)).toEqual(Array(2).fill(noise ? [] : ['SLOWER_THAN_ONE_MACHINE']));
    });
  }
});

describe('changes outside the counted steps', () => {
  const add = ({ weights }: SimulatedLoop, scale: number) =>
    weights.set(weights.map((value, index) => value + scale * Math.sin(index + 1)));

  for (const [before, after] of [
    [0, 0],
    [0, 1],
    [0, 12],
    [12, 0],
    [12, 1],
    [12, 12],
  ] as const) {
    scenario(
      `an edit after ${before} and before ${after} steps arrives once and in full`,
      async (world, isStreamed) => {
        const loops = await world.joinAll(3, () => ({
          size: 20_000,
          initial: 0,
          budget: 3_000,
          optimizer: 'adaptive',
        }));
        await Promise.all(
          loops.map(async (loop) => {
            await loop.train(before, () => add(loop, 1e-4));
            add(loop, 1);
            await loop.train(after, () => add(loop, 1e-4));
          }),
        );
        const [result] = await Promise.all(loops.map((loop) => loop.finish()));
        const errors = loops[0]!.weights.map((value, index) => Math.abs(value - Math.sin(index + 1)));
        if (isStreamed && before === 0 && after > 0) {
          // In a run of less than two passes, an early edit looks like steps, of which a slow link leaves some behind.
          const error = Math.hypot(...errors) / Math.sqrt(errors.length / 2);
          expect(error).toBeLessThan(0.02 + 1.5 * result!.report.unpublished!);
          expect(error < 0.2 || loops[0]!.warnings.includes('TRAINING_UNPUBLISHED')).toBe(true);
        } else {
          // In the last pass, the replicas that are averaged hold a part of each other's edit besides their own.
          expect(Math.max(...errors)).toBeLessThan(isStreamed && after === 1 ? 0.25 : 0.02);
        }
      },
    );
  }
});

describe('weights that are loaded just before finishing', () => {
  const loaded = (index: number) => 3 + Math.sin(index);
  const load = ({ weights }: SimulatedLoop, shift: number) =>
    weights.set(weights.map((_, index) => loaded(index) + shift));

  scenario('are averaged, whenever each peer loads them', async (world, isStreamed) => {
    const loops = await world.joinAll(3, () => ({ optimizer: 'adaptive' }));
    const results = await Promise.all(
      loops.map(async (loop, shard) => {
        await loop.train(40 + 30 * shard);
        // A peer that still trains is not disturbed by those that have loaded theirs.
        expect(loop.error).toBeLessThan(0.05);
        load(loop, shard - 1);
        return loop.finish();
      }),
    );
    expectOneModel(loops, results);
    for (const [index, value] of loops[0]!.weights.entries())
      expect(value).toBeCloseTo(loaded(index), isStreamed ? 1.5 : 2);
  });

  scenario('arrive in full even if one update cannot carry them', async (world, isStreamed) => {
    const loops = await world.joinAll(2);
    await trainAll(loops, 20);
    for (const loop of loops) load(loop, 50);
    await finishAll(loops);
    expect(loops[0]!.weights[5]).toBeCloseTo(loaded(5) + 50, isStreamed ? 1.7 : 2);
  });

  scenario('on one peer are averaged with the training of the other', async (world, isStreamed) => {
    const loops = await world.joinAll(2);
    await trainAll(loops, 60);
    load(loops[0]!, 0);
    await finishAll(loops);
    expect(loops[1]!.weights[5]).toBeCloseTo((loaded(5) + SimulatedLoop.targetAt(5)) / 2, isStreamed ? 1 : 2);
  });
});

describe('during training', () => {
  scenario('a late joiner catches up from a snapshot of several partitions', async (world) => {
    const size = PARTITION_PARAMETERS + 1000;
    // After a restart, the update log no longer reaches back to the start.
    const init = { peers: 1, shard: 0, size, state: 'state' };
    await (await world.join('p0', init)).finish(2);
    const first = await world.join('p0', { ...init, step: 2 });
    first.events.length = 0;
    await first.train(1);
    await world.pass(5_000);
    const late = await world.join('p1', { peers: 2, shard: 1, size, join: 'p0' });
    expect(late.events.map(({ type }) => type)).toContain('adopted');
    expect(late.sidecar.step).toBe(first.sidecar.step);
    expect(late.error).toBeLessThan(0.25);
    await finishAll([first, late], 1);
  });

  scenario('a paused loop neither stalls the others nor counts as dead', async (world) => {
    const [active, paused] = await world.joinAll(2);
    await trainAll([active!, paused!], 4);
    await active!.train(200);
    const changes = active!.events.flatMap((event) => (event.type === 'member' ? [event.state] : []));
    expect(changes).toEqual(['joined']);
    await finishAll([active!, paused!], 30);
    expect(paused!.error).toBeLessThan(0.01);
  });

  scenario('a peer stays within its budget', async (world) => {
    const budget = 3_000;
    const loops = await world.joinAll(3, () => ({ size: 20_000, initial: 0, budget }));
    const results = await finishAll(loops, 60);
    for (const { report } of results)
      expect(report.bytesSent).toBeLessThan((1.1 * budget * world.clock.nowMs()) / 1000);
    expect(loops[0]!.error).toBeLessThan(0.2);
  });

  for (const state of ['state', undefined]) {
    scenario(`shard 0 crashes and restarts ${state ? 'from a checkpoint' : 'without state'}`, async (world) => {
      const [crashed, ...others] = await world.joinAll(3, (shard) => (shard === 0 && state ? { state } : {}));
      await trainAll([crashed!, ...others], 150);
      await crashed!.crash();
      const training = trainAll(others, 40);
      await world.pass(5_000);
      const init = { peers: 3, shard: 0, initial: 9, ...(state && { state }) };
      const restarted = await world.join(state ? 'p0' : 'new', { ...init, join: 'p1' });
      expect(restarted.events.some(({ type }) => type === 'restored')).toBe(state !== undefined);
      expect(restarted.sidecar.step).toBeGreaterThanOrEqual(150);
      expect(restarted.error).toBeLessThan(0.01);
      await training;
      await finishAll([restarted, ...others], 5);
    });
  }

  scenario('the sides of a network partition merge again', async (world) => {
    const loops = await world.joinAll(3);
    await trainAll(loops, 20);
    world.hub.partition('p2');
    await trainAll(loops, 100);
    world.hub.partition();
    const results = await Promise.all(loops.map((loop) => loop.finish(100)));
    expect(new Set(results.map(({ report }) => report.fingerprint)).size).toBe(1);
    expect(loops[0]!.error).toBeLessThan(0.01);
  });
});

describe('at the end', () => {
  scenario('a peer that times out leaves, and the lowest remaining shard is the main one', async (world) => {
    const [preempted, ...others] = await world.joinAll(3);
    await trainAll([preempted!, ...others], 10);
    const result = await preempted!.finish(0, 5_000);
    expect(result).toMatchObject({ isComplete: false, report: { model: 'own' } });
    expect(preempted!.warnings).toContain('FINISH_TIMED_OUT');
    expect((await finishAll(others, 10)).map(({ isMain }) => isMain)).toEqual([true, false]);
  });

  scenario('a stop reaches all peers, even one that joins after its sender has left', async (world) => {
    const [stopping, other] = await world.joinAll(2);
    stopping!.sidecar.status.stop();
    await stopping!.sidecar.leave('the test says so');
    await stopping!.sidecar.stop();
    const late = await world.join('late', { peers: 2, shard: 0, join: 'p1' });
    expect([other!.sidecar.status.isDone, late.sidecar.status.isDone]).toEqual([true, true]);
  });

  scenario('a peer that restarts while the others finish gets their weights, step count and buffers', async (world) => {
    const [crashed, done, slow] = await world.joinAll(3);
    await trainAll([crashed!, done!, slow!], 20);
    await crashed!.crash();
    const finished = done!.finish();
    await world.pass(5_000);
    const restarted = await world.join('new', { peers: 3, shard: 0, join: 'p1' });
    expect(restarted.sidecar.step).toBe(20);
    const results = await Promise.all([restarted.finish(), slow!.finish(), finished]);
    expectOneModel([restarted, slow!, done!], results);
    expect(restarted.buffer[0]).toBe(20);
  });

  scenario('a peer that leaves while the others wait for it does not supply the buffers', async (world) => {
    const [leaving, ...others] = await world.joinAll(3);
    const finishing = Promise.all(others.map((loop, index) => loop.finish(5 + 5 * index)));
    await leaving!.train(30);
    await leaving!.sidecar.leave('the test says so');
    await leaving!.sidecar.stop();
    expectOneModel(others, await finishing);
  });

  for (let delayMs = 0; delayMs <= 240; delayMs += 20) {
    scenario(`finishing peers agree if another one joins after ${delayMs} ms`, async (world) => {
      const loops = await world.joinAll(3);
      await trainAll(loops, 10);
      const finishing = world.pass(160).then(() => finishAll(loops));
      await world.pass(delayMs);
      // The joiner may be too late to find anybody.
      const late = world.join('late', { peers: 4, shard: 3, join: 'p1' }).then((loop) => loop.finish(5));
      late.catch(() => {});
      await finishing;
    });
  }

  for (let delayMs = 5; delayMs <= 125; delayMs += 20) {
    scenario(
      `the others agree or say so if the peer with the buffers dies ${delayMs} ms into finishing`,
      async (world) => {
        const [dying, ...others] = await world.joinAll(3);
        await Promise.all([dying!.train(30), others[0]!.train(10), others[1]!.train(20)]);
        const finishing = Promise.all(others.map((loop) => loop.finish()));
        await world.pass(2_000);
        dying!.finish().catch(() => {});
        await world.pass(delayMs);
        await dying!.crash();
        const results = await finishing;
        expect(results[0]!.report.fingerprint).toBe(results[1]!.report.fingerprint);
        if (results.every(({ isComplete }) => isComplete)) expectOneModel(others, results);
        else expect(results.map(({ report }) => partialResult(report, null)?.code)).toContain('SWARM_INCOMPLETE');
      },
    );
  }

  test('peers that are not neighbors in the gossip topology end with one model', () => {
    const world = new LoopWorld(undefined, { streaming: 'always' });
    return world.run(async () => {
      await finishAll(await world.joinAll(24), 10);
    });
  });
});
