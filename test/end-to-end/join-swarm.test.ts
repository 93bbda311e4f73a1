/** @module-tag slow */
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import * as tf from '@tensorflow/tfjs-core';
import { layers, sequential } from '@tensorflow/tfjs-layers';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { JoinOptions, Swarm } from '../../api/swarm.ts';
import { freePort } from '../../runner/local/free-port.ts';
import { useCpuBackend } from '../support/cpu-backend.ts';
import { until } from './built-murmur.ts';
import { Workplace } from './workplace.ts';

// The client starts the built sidecar, which it finds next to itself.
const built: typeof import('../../api/swarm.ts') = await import(
  new URL('../../dist/api/swarm.js', import.meta.url).href
);
const workplace = new Workplace();
await useCpuBackend();

async function join(options: JoinOptions): Promise<Swarm> {
  const swarm = await built.joinSwarm({ listen: '127.0.0.1:0', onWarning: () => {}, onInfo: () => {}, ...options });
  onTestFinished(() => swarm.leave());
  return swarm;
}

/** Joins two peers. The second learns the size of the swarm from the first. */
async function pair(first: JoinOptions, second: JoinOptions): Promise<Swarm[]> {
  const address = `127.0.0.1:${await freePort()}`;
  return Promise.all([join({ peers: 2, listen: address, ...first }), join({ join: address, ...second })]);
}

const errorOf = (action: Promise<unknown>) =>
  action.then(
    () => expect.fail('did not fail'),
    ({ code, message }) => `${code} ${message}`,
  );
const small = () => ({ tensors: { w: new Float32Array(4) } });

test('arrays that span several chunks start equal and end equal, whatever their order', async () => {
  const key = workplace.path('swarm.key');
  expect(await workplace.run('key', key)).toMatchObject({ status: 0 });
  const sizes = { a: 1_100_000, b: 7, c: 300_000 };
  const filled = (size: number, value: number) => Float32Array.from({ length: size }, (_, i) => value + (i % 97) / 97);
  const models = [
    { a: filled(sizes.a, 1), b: filled(sizes.b, 1), c: filled(sizes.c, 1) },
    { c: filled(sizes.c, 2), b: filled(sizes.b, 2), a: filled(sizes.a, 2) },
  ] as const;
  const bytesOf = ({ a, b, c }: (typeof models)[number]) =>
    Buffer.concat([a, b, c].map(({ buffer }) => Buffer.from(buffer)));
  const start = bytesOf(models[0]);
  const swarms = await pair({ tensors: models[0], key }, { tensors: models[1], key });
  expect(swarms.map(({ shard, peers }) => [shard, peers])).toEqual([
    [0, 2],
    [1, 2],
  ]);
  expect(bytesOf(models[1]).equals(start)).toBe(true);
  const summaries = await Promise.all(
    swarms.map(async (swarm, shard) => {
      for (let step = 0; step < 4; step++) {
        models[shard]!.c[299_990 + shard]! += 1;
        await swarm.step();
      }
      return swarm.finish();
    }),
  );
  const { fingerprint } = summaries[0]!;
  expect(summaries).toMatchObject([
    { complete: true, steps: 4 },
    { complete: true, steps: 4, fingerprint },
  ]);
  expect(bytesOf(models[1]).equals(bytesOf(models[0]))).toBe(true);
  const moved = [...models[0].c.keys()].filter((i) => Math.abs(models[0].c[i]! - 1 - (i % 97) / 97) > 0.5);
  expect(moved).toEqual([299_990, 299_991]);
});

test('a LayersModel with batch norm trains through fit, and ends with equal weights and statistics', async () => {
  const models = [0, 1].map((seed) => {
    const dense = (units: number) => ({
      units,
      kernelInitializer: 'ones',
      biasInitializer: seed ? 'randomNormal' : 'zeros',
    });
    const model = sequential({
      layers: [layers.dense({ ...dense(4), inputShape: [2] }), layers.batchNormalization(), layers.dense(dense(1))],
    });
    model.compile({ optimizer: tf.train.adam(0.05), loss: 'meanSquaredError' });
    return model;
  });
  const swarms = await pair({ model: models[0] }, { model: models[1] });
  await Promise.all(
    swarms.map(async (swarm, shard) => {
      const x = tf.randomNormal([64, 2], 1, 1, 'float32', shard + 1);
      const options = { epochs: 6, batchSize: 16, verbose: 0, callbacks: swarm.callback() } as const;
      const { loss } = (await models[shard]!.fit(x, tf.sub(tf.sum(x, 1, true), 2), options)).history;
      expect(loss!.at(-1)).toBeLessThan((loss![0] as number) / 2);
      expect(await swarm.finish()).toMatchObject({ complete: true, steps: 24 });
    }),
  );
  const [first, second] = models.map((model) => model.getWeights().map((each) => [...each.dataSync()]));
  expect(second).toEqual(first);
  const mean = models[0]!.weights.find(({ name }) => name.includes('moving_mean'))!;
  expect(mean.read().dataSync()[0]).not.toBe(0);
});

test('a lone peer keeps its variables, leaks no tensor, and resumes from its state even after NaN', async () => {
  const state = workplace.path('state');
  const w = tf.variable(tf.tensor2d([[1, 2]]));
  const frozen = tf.variable(tf.scalar(5), false);
  const swarm = await join({ tensors: { w, frozen }, state });
  const count = tf.memory().numTensors;
  tf.tidy(() => w.assign(tf.add(w, 0.5)));
  await swarm.step();
  await swarm.finish();
  expect([w.arraySync(), frozen.arraySync(), tf.memory().numTensors]).toEqual([[[1.5, 2.5]], 5, count]);

  const diverging = await join({ tensors: { w, frozen }, state, step: 1 });
  w.assign(tf.tensor2d([[Number.NaN, 0]]));
  expect(await errorOf(diverging.finish())).toMatch(/^TRAINING_DIVERGED w: /);
  expect(await errorOf(diverging.step())).toMatch(/has left the swarm/);

  w.assign(tf.zeros([1, 2]));
  expect((await join({ tensors: { w, frozen }, state, step: 1 })).steps).toBe(1);
  expect(w.arraySync()).toEqual([[1.5, 2.5]]);
});

test('a peer with another key, the user key or other tensors is told so', async () => {
  const [key, other] = [workplace.path('first.key'), workplace.path('other.key')];
  await workplace.write('first.key', `${'1'.repeat(64)}\n`);
  await workplace.write('other.key', `${'2'.repeat(64)}\n`);
  const { addresses } = await join({ ...small(), key });
  const errors = await Promise.all([
    errorOf(join({ ...small(), join: addresses, key: other, peers: 2 })),
    errorOf(join({ ...small(), join: addresses })),
    errorOf(join({ tensors: { w: new Float32Array(5) }, join: addresses, key, peers: 2 })),
  ]);
  expect(errors).toEqual([
    expect.stringMatching(/^JOIN_FAILED join \S+: the peer there has a different key; /),
    expect.stringMatching(
      /^JOIN_FAILED join \S+: the peer there has a different key; .* copy its user key to \S+swarm\.key /,
    ),
    expect.stringMatching(/^TENSORS_DIFFER tensor w: has shape \[5\] here, but \[4\] in peer/),
  ]);
});

test('errors name options instead of flags', async () => {
  const server = createServer().listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const listen = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const used = await errorOf(join({ ...small(), listen }));
  expect(used).toMatch(/^ADDRESS_UNAVAILABLE listen \S+: .*already in use.*; choose another listen address/);
  const missing = await errorOf(join({ ...small(), key: workplace.path('missing.key') }));
  expect(missing).toMatch(/^CONFIG_INVALID key: \S+ does not exist; create a key with murmur key FILE or openssl/);
});

test('errors spell options as TypeScript does', async () => {
  const options = () => ({ ...small(), state: workplace.path('finished'), maxSteps: 1 });
  const swarm = await join(options());
  await swarm.step();
  await swarm.finish();
  expect(await errorOf(join(options()))).toMatch(/raise maxSteps or pass step: 1$/);
});

test('a step that is not awaited is an error', async () => {
  const swarm = await join(small());
  const first = swarm.step().catch(() => {});
  expect(await errorOf(swarm.step())).toMatch(/await each call of step/);
  await first;
});

test('a change without a step is kept if all peers make it, and so is a tensor that the loop has replaced', async () => {
  const models = [0, 1].map(() => ({ w: new Float32Array(64) }));
  const swarms = await pair({ tensors: models[0], optimizer: 'adaptive' }, { tensors: models[1] });
  for (const model of models) model.w = new Float32Array(64).fill(2);
  const summaries = await Promise.all(swarms.map((swarm) => swarm.finish()));
  expect(summaries).toMatchObject(Array(2).fill({ complete: true, warnings: [] }));
  expect(models[1]!.w).toEqual(models[0]!.w);
  expect(models[0]!.w[7]).toBeCloseTo(2, 2);
});

test('uncounted steps are reported while the loop runs', async () => {
  const [options, warnings] = [small(), [] as string[]];
  await join({ ...options, onWarning: (message) => warnings.push(message) });
  await until(() => ++options.tensors.w[0]! > 0 && warnings.length > 0);
  expect(warnings).toEqual([expect.stringContaining('call swarm.step()')]);
});

test('a variable that is unfrozen and trained is refused, and keeps its values', async () => {
  const frozen = tf.variable(tf.scalar(5), false);
  const swarm = await join({ tensors: { w: new Float32Array(4), frozen } });
  frozen.trainable = true;
  frozen.assign(tf.scalar(6));
  expect(await errorOf(swarm.finish())).toMatch(/^CONFIG_INVALID model: frozen was frozen when this peer joined/);
  expect(frozen.arraySync()).toBe(6);
});

test('a loop that restores its own copy of the weights is refused, and the swarm keeps its model', async () => {
  const [trained, late] = [new Float32Array(64).fill(1), new Float32Array(64)];
  const first = await join({ tensors: { w: trained }, listen: '127.0.0.1:0' });
  const second = await join({ tensors: { w: late }, join: first.addresses, peers: 2 });
  late.fill(0);
  expect(await errorOf(second.step())).toMatch(/would undo the training of other peers/);
  await first.finish();
  expect(trained).toEqual(new Float32Array(64).fill(1));
});

test('stop ends fit on the other peer, which keeps its own batch norm statistics', async () => {
  const models = [0, 1].map(() => {
    const model = sequential({ layers: [layers.batchNormalization({ inputShape: [1] })] });
    model.compile({ optimizer: 'sgd', loss: 'meanSquaredError' });
    return model;
  });
  const local = { broadcastBuffers: false };
  const [stopping, fitting] = await pair({ model: models[0], ...local }, { model: models[1], ...local });
  await stopping!.stop();
  const x = tf.tensor2d([[4], [6]]);
  await models[1]!.fit(x, x, { epochs: 10 ** 6, verbose: 0, callbacks: fitting!.callback() });
  const summaries = await Promise.all([stopping!.finish(), fitting!.finish()]);
  expect(summaries).toMatchObject([{ complete: true }, { complete: true }]);
  expect([stopping!.isMain, fitting!.isMain, fitting!.done]).toEqual([true, false, true]);
  const means = models.map((model) => model.getWeights()[2]!.dataSync()[0]);
  expect(means[0]).toBe(0);
  expect(means[1]).toBeGreaterThan(0);
});

test('a second join with the same weights replaces the first, and both report what they do', async () => {
  const lines: string[] = [];
  const options = { ...small(), listen: `127.0.0.1:${await freePort()}`, onInfo: (line: string) => lines.push(line) };
  const first = await join(options);
  await (await join({ ...options, name: 'again' })).finish({ timeout: 60 });
  expect(await errorOf(first.step())).toMatch(/has left the swarm/);
  expect(lines).toEqual([
    "joined as shard 0 of 1, training alone; starting at step 0 with this peer's weights",
    expect.stringMatching(/^left after 0 steps/),
    expect.stringMatching(/^joined "again" as shard 0 of 1/),
    expect.stringMatching(/^finished 0 steps in .*; shared model [0-9a-f]{16}$/),
  ]);
});

test('a streamed step reads only a partition of a tf.Variable, and brings the changes of the other peer', async () => {
  const size = 2 ** 16;
  const variables = [0, 1].map(() => tf.variable(tf.ones([size / 256, 256])));
  const swarms = await pair({ tensors: { w: variables[0]! } }, { tensors: { w: variables[1]! } });
  const change = tf.randomUniform(variables[0]!.shape, 0, 1e-3, 'float32', 1);
  const step = async () => {
    tf.tidy(() => variables[0]!.assign(tf.add(variables[0]!, change)));
    await Promise.all(swarms.map((swarm) => swarm.step()));
  };
  const received = () =>
    variables[1]!
      .dataSync<'float32'>()
      .subarray(0, 1000)
      .reduce((sum, value) => sum + value - 1, 0) / 1000;
  while (received() < 0.01) await step();
  const read = vi.spyOn(tf.backend(), 'read');
  onTestFinished(() => read.mockRestore());
  const { numTensors } = tf.memory();
  const before = received();
  while (received() < before + 0.01) await step();
  expect(Math.max(...read.mock.settledResults.map(({ value }) => value.length))).toBeLessThan(size);
  expect(tf.memory().numTensors).toBe(numTensors);
  await Promise.all(swarms.map((swarm) => swarm.finish()));
  expect(tf.all(tf.equal(variables[0]!, variables[1]!)).dataSync()[0]).toBe(1);
});

test('a step that grows with the learning rate is no bad step', async () => {
  const tensors = [0, 1].map(() => ({ w: new Float32Array(64) }));
  const swarms = await pair({ tensors: tensors[0] }, { tensors: tensors[1] });
  const summaries = await Promise.all(
    swarms.map(async (swarm, shard) => {
      const { w } = tensors[shard]!;
      for (let step = 0; step < 80; step++) {
        const learningRate = step < 40 ? 1e-5 : 0.5;
        w.set(w.map((value, i) => value + learningRate * (1 + (i % (2 + shard)) - value)));
        await swarm.step({ learningRate });
      }
      return swarm.finish();
    }),
  );
  expect(summaries.flatMap(({ warnings }) => warnings)).not.toContain('UPDATE_DISCARDED');
});
