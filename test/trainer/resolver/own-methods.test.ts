import { buffer } from 'node:stream/consumers';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { Accumulator } from '../../../peer/accumulator/vectors/accumulator.ts';
import { ResidualSelector } from '../../../peer/accumulator/vectors/residual-selector.ts';
import { loadStrategy } from '../../../peer/strategies/registry.ts';
import type { PinnedStrategy } from '../../../peer/strategies/strategy.ts';
import { topK } from '../../../src/codecs/top-k.ts';
import { manifestDigest } from '../../../src/config/run-identity.ts';
import { withoutSource } from '../../../src/methods/method-code.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { budgetOf } from '../../../trainer/compression/model/budget.ts';
import { CompressedModel } from '../../../trainer/compression/model/compressed-model.ts';
import { prunerFrom } from '../../../trainer/compression/pruners/defined.ts';
import { swarmConfigOf } from '../../../trainer/learner/swarm-config-of.ts';
import { modelSpecOf } from '../../../trainer/models/model-spec.ts';
import { topologyOf } from '../../../trainer/models/zoo.ts';
import { defineStrategy } from '../../../trainer/resolver/define-methods.ts';
import { resolveScenario } from '../../../trainer/resolver/define-scenario.ts';
import { manifestOf } from '../../../trainer/resolver/manifest.ts';
import { parseManifest } from '../../../trainer/run/manifest-file.ts';
import { prepareScenario } from '../../../trainer/run/prepared-run.ts';
import { readRunFile } from '../../../trainer/run/run-files.ts';
import { perceptron } from '../../simulation/small-swarm.ts';
import { signs, wrongPruner, wrongQuantizer, wrongStrategy } from '../../support/own-methods.ts';

const scenarioWith = (fields: object) =>
  resolveScenario({ name: 'own', model: () => perceptron(12), limits: { samples: 1000 }, ...fields });
const manifestWith = (fields: object) => manifestOf(scenarioWith(fields), process.cwd());

function noise(size: number) {
  const random = seededRandom(1);
  return Float32Array.from({ length: size }, () => random.normal());
}

async function encoded(exchange: object, mask: Uint8Array | null = null) {
  const config = swarmConfigOf(await manifestWith({ exchange }));
  const { size } = config.layout;
  const accumulator = new Accumulator(new Int32Array(size), {
    unit: 2 ** -24,
    origin: 'a/0000000000000001',
    hashSeed: 3,
  });
  accumulator.accumulate(noise(size), 0.1);
  const selector = new ResidualSelector(accumulator, seededRandom(1), config.exchange);
  const part = { config, accumulator, selector, shard: 0, range: { low: 0, high: size }, density: 1, mask };
  return { size, ...(loadStrategy(config) as PinnedStrategy).encode(part) };
}

async function compressed(compression: object) {
  const manifest = await manifestWith({ compression });
  const { layout } = modelSpecOf(manifest.model.topology);
  new CompressedModel(layout, budgetOf(manifest, 0)!).refresh(noise(layout.size), 1);
}

test('two values per tensor cost one bit per entry, and pruned entries are not sent', async () => {
  const { size, encoded: update } = await encoded({ strategy: signs });
  expect(update.payload.length).toBeGreaterThan(size / 8);
  expect(update.payload.length).toBeLessThan(size / 8 + 40);
  const mask = Uint8Array.from({ length: size }, (_, i) => Number(i % 1000 === 0));
  expect((await encoded({ strategy: signs }, mask)).delta.positions!.every((at) => mask[at] === 1)).toBe(true);
});

test.each([
  [0, /threw SyntaxError.*own-methods\.ts:11$/],
  [1, /returned 9407 values instead of 9408.*own-methods\.ts:27$/],
  [2, /returned the value NaN at index 2/],
  [3, /returned the index 9408, which is not an integer from 0 to 9407/],
  [4, /returned the index 3 twice/],
  [5, /returned the index 0.5/],
  [6, /returned 1 values instead of 2/],
  [7, /returned undefined instead of an array/],
  [8, /write \{ indices \}/],
  [9, /returned a promise/],
  [11, /misspelled is not among the parameters \{ mistake \}.*own-methods\.ts:22$/],
  [12, /topK got NaN at index 5.*own-methods\.ts:23$/],
])('mistake %i of a strategy is explained', async (mistake, expected) => {
  const { message } = await encoded({ strategy: wrongStrategy, parameters: { mistake } }).catch((error) => error);
  expect(message).toMatch(/for the tensor \S+\/kernel, compress of the strategy mistaken/);
  expect(message).toMatch(expected);
});

test.each(['global', 'tensor'] as const)(
  'signed scores with the scope %s keep the highest, not the largest',
  (scope) => {
    const { layout } = modelSpecOf(topologyOf(perceptron(12)).topology);
    const weights = noise(layout.size);
    // One outlier must not blur the differences between the other scores.
    weights[0] = -1e9;
    const pruner = prunerFrom({ name: 'signed', scope, score: (values) => values });
    const scores = new Float32Array(layout.size);
    pruner.createScorer!(layout).writeScores(weights, scores);
    const { size } = layout.tensors[0]!;
    const [threshold] = pruner.thresholds([scores.subarray(0, size)], 0.1);
    const kept = weights.subarray(0, size).filter((_, i) => scores[i]! >= threshold!);
    expect(kept.length / size).toBeCloseTo(0.1, 2);
    expect(kept.toSorted()).toEqual(weights.slice(0, size).sort().slice(-kept.length));
  },
);

test('a pruner may return negative scores', async () => {
  await expect(compressed({ pruner: wrongPruner, parameters: { mistake: 10 } })).resolves.toBeUndefined();
});

test('the mistakes of a pruner and a quantizer are explained', async () => {
  await expect(compressed({ pruner: wrongPruner, parameters: { mistake: 2 } })).rejects.toThrow(
    /kernel, score of the pruner mistaken returned the value NaN at index 2.*own-methods\.ts:27/,
  );
  await expect(compressed({ quantizer: wrongQuantizer })).rejects.toThrow(
    /kernel, codebook of the quantizer mistaken returned \d+ distinct values instead of 1 to 8.*own-methods\.ts:32/,
  );
});

test.each([
  [() => defineStrategy({ name: 'diloco' }), 'diloco is a built-in strategy'],
  [() => defineStrategy({ name: 'a', localStep: 2 } as never), 'did you mean localSteps?'],
  [() => defineStrategy({ name: 'a', errorFeedback: 1.5 }), 'errorFeedback'],
  [() => defineStrategy({ name: 'a', synchronous: false, outerOptimizer: (update) => update }), 'all peers'],
  [() => [1, 2].map(() => defineStrategy({ name: 'twice' })), 'defined twice'],
  [() => scenarioWith({ exchange: { strategy: wrongPruner } }), 'create it with defineStrategy'],
  [() => scenarioWith({ exchange: { strategy: signs, untrusted: true } }), 'is not a setting of the strategy signs'],
  [() => scenarioWith({ compression: { pruner: wrongPruner, parameters: { mistak: 1 } } }), 'did you mean mistake?'],
  [() => scenarioWith({ compression: { pruner: wrongPruner, parameters: { mistake: 99 } } }), 'from 0 to 12'],
])('a wrong definition is refused (%#)', (define, expected) => {
  expect(define).toThrow(expected);
});

test('a quantizer that no tensor is large enough for is named', async () => {
  const scenario = scenarioWith({ model: () => perceptron(4), compression: { quantizer: wrongQuantizer } });
  const { ignored } = await prepareScenario(scenario, process.cwd(), null);
  expect(ignored).toEqual([expect.stringContaining('compression.quantizer has no effect on this model')]);
});

test("a manifest holds the code's checksum, and never takes or gives the code", async () => {
  const manifest = await manifestWith({ exchange: { strategy: wrongStrategy }, compression: { pruner: wrongPruner } });
  const served = await buffer(readRunFile(manifest, 'manifest', () => {}));
  for (const text of [
    JSON.stringify(withoutSource(manifest)),
    `${served}`,
    JSON.stringify(swarmConfigOf(manifest).manifest),
  ]) {
    const read = parseManifest('manifest.json', text);
    expect(read.code).toEqual({ sha256: manifest.code!.sha256 });
    expect(manifestDigest(read)).toBe(manifestDigest(manifest));
  }
  expect(manifestDigest({ ...manifest, code: { sha256: '0'.repeat(64) } })).not.toBe(manifestDigest(manifest));
  expect(() => parseManifest('manifest.json', JSON.stringify(manifest))).toThrow('code.source');
});

test('topK is exact', async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 20_000 }), fc.double({ min: 0, max: 1.1, noNaN: true }), (size, density) => {
      const values = noise(size);
      const ranked = [...values.keys()].sort((a, b) => Math.abs(values[b]!) - Math.abs(values[a]!));
      const k = density ** 4 * size;
      expect(topK(values, k).join()).toBe(
        Uint32Array.from(ranked.slice(0, Math.ceil(k)))
          .sort()
          .join(),
      );
    }),
    { numRuns: 30 },
  );
});
