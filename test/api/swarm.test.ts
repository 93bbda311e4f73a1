import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { type Learner, type LocalWeights, runPeer, type SwarmDefinition, simulate } from '../../api/swarm.ts';
import { seededRandom } from '../../src/support/random.ts';

const checkout = fileURLToPath(new URL('../..', import.meta.url));
const node = (...args: string[]) => promisify(execFile)(process.execPath, args, { cwd: checkout });

/** Minimizes the squared distance to 1, 2, 3. */
function createLearner(weights: LocalWeights): Learner {
  const w = new Float32Array(3);
  const loss = () => w.reduce((sum, value, i) => sum + (value - i - 1) ** 2, 0);
  return {
    train({ steps, learningRateScale }) {
      for (let step = 0; step < steps; step++) {
        weights.readLocal(w);
        weights.applyStep(w.map((value, i) => 0.02 * learningRateScale * (value - i - 1)));
      }
      return loss();
    },
    evaluate() {
      weights.readShared(w);
      return { loss: loss() };
    },
  };
}

const definition: SwarmDefinition = {
  tensors: { a: new Float32Array(2), b: Float32Array.of(9) },
  createLearner,
  peers: 2,
  batchSize: 1,
  exchange: { strategy: 'partial', partitions: 1, density: 1, staleness: 2 },
  limits: { samples: 2000 },
};
const optimum = { a: [expect.closeTo(1, 1), expect.closeTo(2, 1)], b: [expect.closeTo(3, 1)] };
const plain = ({ a, b }: Record<string, Float32Array>) => ({ a: [...a!], b: [...b!] });

test('the built entry point loads no TensorFlow.js and no data reader', async () => {
  const program = `
    import { readFileSync } from 'node:fs';
    import { createRequire } from 'node:module';
    await import('murmuration/swarm');
    const loaded = Object.keys(createRequire(import.meta.url).cache);
    const dataReaders = /labelsPerPeer|cifar|parquet/i;
    console.log(JSON.stringify({ count: loaded.length, foreign: loaded.filter((file) =>
      file.includes('@tensorflow') || (file.includes('/dist/shared/') && dataReaders.test(readFileSync(file, 'utf8')))) }));`;
  const { count, foreign } = JSON.parse((await node('--input-type=module', '-e', program)).stdout);
  expect(count).toBeGreaterThan(0);
  expect(foreign).toEqual([]);
});

test.each([definition.exchange!, { strategy: 'all-reduce' }])(
  'a custom learner trains with $strategy, to the same bits each time',
  { tags: 'slow' },
  async (exchange) => {
    const run = (samples: number) => simulate({ ...definition, exchange, limits: { samples } });
    const [first, second] = await run(800);
    expect(plain(first!.tensors)).toEqual(optimum);
    expect(second!.tensors).toEqual(first!.tensors);
    expect(await run(60)).toEqual(await run(60));
  },
);

test('with no exchange setting, a custom learner trains with the adaptive strategy', async () => {
  const { exchange: _, ...untuned } = definition;
  const types = new Set<string>();
  const [first, second] = await simulate(
    { ...untuned, limits: { samples: 600 } },
    { onEvent: ({ type }) => types.add(type) },
  );
  expect(types).toContain('tuned');
  expect(plain(first!.tensors)).toEqual(optimum);
  expect(second!.tensors).toEqual(first!.tensors);
});

test('the steps in a tensor with a shape are summed, and those in a vector are averaged', {
  tags: 'slow',
}, async () => {
  const [side, steps] = [100, 80];
  const [result] = await simulate({
    tensors: { matrix: new Float32Array(side * side), vector: new Float32Array(side * side) },
    shapes: { matrix: [side, side] },
    peers: 4,
    batchSize: 1,
    limits: { samples: 4 * steps },
    createLearner(weights, shard) {
      const random = seededRandom(shard);
      return {
        train(round) {
          for (let step = 0; step < round.steps; step++)
            weights.applyStep(new Float32Array(weights.layout.size).map(() => 1e-3 * (random.uniform() - 0.5)));
          return 1;
        },
        evaluate: () => ({ loss: 1 }),
      };
    },
  });
  const normOf = (name: string) => Math.sqrt(result!.tensors[name]!.reduce((sum, value) => sum + value ** 2, 0));
  expect(normOf('matrix') / normOf('vector')).toBeGreaterThan(3);
});

test.each([
  ['a pinned plan', definition],
  ['the default exchange', { ...definition, exchange: {} }],
])('two real peers train a custom learner over TCP with %s', async (_, definition) => {
  const common = { listen: ['/ip4/127.0.0.1/tcp/0'], key: new Uint8Array(32).fill(7) };
  let listening!: (addresses: readonly string[]) => void;
  const addresses = new Promise<readonly string[]>((resolve) => (listening = resolve));
  const first = runPeer(definition, {
    ...common,
    onEvent: (event) => event.type === 'listening' && listening(event.addresses),
  });
  const second = await runPeer(definition, { ...common, join: await addresses });
  expect(plain(second.tensors)).toEqual(optimum);
  expect((await first).tensors).toEqual(second.tensors);
});

test.each([
  [{ tensors: {} }, 'tensors'],
  [{ tensors: { a: Float32Array.of(Number.NaN) } }, 'tensors'],
  [{ shapes: { a: [2, 2] } }, 'shapes'],
  [{ shapes: { c: [1] } }, 'shapes'],
  [{ peers: 0 }, 'peers'],
  [{ exchange: { density: 2 } }, 'exchange.density'],
  [{ exchange: { strategy: 'other' } }, 'exchange.strategy'],
])('an invalid definition %j is refused by field', async (change, field) => {
  await expect(simulate({ ...definition, ...change })).rejects.toMatchObject({
    failure: { code: 'CONFIG_INVALID', field },
  });
});
