/** @module-tag slow */

import { expect, test } from 'vitest';
import type { RunEvent } from '../../runner/events/event-sink.ts';
import { printedLines } from '../runner/results/summary/printed-lines.ts';
import { api, compressionOf } from './scenario-runs.ts';
import { WarmRuns } from './warm-runs.ts';

const runs = new WarmRuns();
const data = runs.clusters('rows.csv', 3000);
const few = runs.clusters('few.csv', 300);
const target = { value: 0.85 };

test.each(['adaptive', 'partial', 'all-reduce'] as const)(
  'with %s, a target that the dense weights reach early counts only once each file has its density',
  async (strategy) => {
    const compression = { enabled: true, density: [1, 0.5, 0.2], levels: [null, 16, 16] };
    const run = await runs.run({
      peers: 3,
      data,
      compression,
      target,
      exchange: { strategy },
      limits: { epochs: 400 },
    });
    expect(run).toMatchObject({ converged: true, fingerprintsEqual: true });
    expect(run.timeToDenseTargetSeconds).toBeLessThan(run.timeToTargetSeconds!);
    // The schedule over the whole limit would not even have begun.
    expect(run.samplesToTarget).toBeLessThan(100 * 2400);
    for (const [index, { file, accuracy }] of run.peers.entries()) {
      expect(accuracy).toBeGreaterThanOrEqual(target.value);
      expect((await compressionOf(file!)).density).toBeLessThanOrEqual(1.021 * compression.density[index]!);
    }
  },
);

test('a run whose pruned replica misses the target has not converged, although most peers meet it', async () => {
  const compression = { enabled: true, density: [1, 1, 0.01], levels: null };
  const run = await runs.run({ peers: 3, data, compression, target: { value: 0.7 }, limits: { epochs: 8 } });
  expect(run.peers.map(({ accuracy }) => accuracy! >= 0.7)).toEqual([true, true, false]);
  expect(run.converged).toBe(false);
  expect(new Map(printedLines(run)).get('target')).toMatch(/not reached by peer 2 \(density 0.01: [\d.]+ %\)$/);
});

test('while one replica misses the target, another publishes again and stays near the dense one', async () => {
  const scores: Extract<RunEvent, { type: 'evaluation' }>[] = [];
  const houses = runs.table('houses.csv', 1500, (random) => {
    const x = Array.from({ length: 10 }, () => 2 * random.uniform() - 1);
    const inputs = Object.fromEntries(x.map((value, at) => [`x${at}`, value]));
    return { ...inputs, target: x[0]! + x[1]! - x[2]! + 2 * x[3]! * x[4]! + 2.5 * (random.uniform() - 0.5) };
  });
  await runs.run(
    {
      peers: 3,
      data: houses,
      model: api.network([10], ({ Dense }, x) => Dense(Dense(x, { units: 64, activation: 'relu' }), { units: 1 })),
      training: { batchSize: 8, learningRate: 0.005, schedule: 'constant' },
      compression: { enabled: true, density: [1, 0.7, 0.01], levels: [null, 32, 2] },
      simulation: { links: { uplinkMbits: 0.2 }, step: { ms: 100 } },
      target: { value: 0.55 },
      limits: { samples: 30_000 },
    },
    { onEvent: (event) => event.type === 'evaluation' && scores.push(event) },
  );
  const [dense, pruned] = [0, 1].map((peer) => {
    const late = scores.filter(({ index, swarmSamples }) => index === peer && swarmSamples > 15_000);
    return { sent: late.at(-1)!.bytesSent - late[0]!.bytesSent, worst: Math.max(...late.map(({ loss }) => loss!)) };
  });
  expect(pruned!.sent).toBeGreaterThan(0.5 * dense!.sent);
  expect(pruned!.worst).toBeLessThan(1.3 * dense!.worst);
});

const cutShort = { epochs: 10_000, seconds: 0.3 };

test('a run that ends before its pruning says so', async () => {
  const compression = { enabled: true, density: 0.2 };
  const run = await runs.run({ data: few, compression, limits: cutShort });
  expect(run.codes).toEqual(['COMPRESSION_UNFINISHED', 'COMPRESSION_UNFINISHED']);
  expect(run).toMatchObject({ converged: null, peers: [{ isCompressed: false }, { isCompressed: false }] });
});

test('a run that ends before it has trained with its codebooks saves an unquantized model', async () => {
  const compression = { enabled: true, density: 1, levels: 2 };
  const run = await runs.run({ data: few, compression, target: { value: null }, limits: cutShort });
  expect(run.codes).toEqual(['COMPRESSION_UNFINISHED', 'COMPRESSION_UNFINISHED']);
  expect((await compressionOf(run.peers[0]!.file!)).levels).toBeGreaterThan(2);
});

const wide = (trainable: boolean) =>
  api.network([8], ({ Dense }, x) => {
    const hidden = { units: 100, activation: 'relu', trainable };
    return Dense(Dense(Dense(x, hidden), hidden), { units: 8 });
  });

test.each([
  { goal: '3 kB', bytes: 3000, model: wide(true) },
  { goal: '3 kB', bytes: 3000, model: wide(true), distillation: 40 },
  { goal: '45.1 kB', bytes: 45_100, model: wide(false) },
])('a goal of $goal is the size of the whole file', async ({ goal, bytes, model, distillation }) => {
  const evaluation = { everySamples: 2400 };
  const { file, codes } = await runs.run({ peers: 1, data, model, evaluation, compression: { goal, distillation } });
  const saved = await compressionOf(file);
  expect(saved.bytes).toBeLessThanOrEqual(bytes);
  expect(saved.bytes).toBeGreaterThan(0.85 * bytes);
  expect(codes).toEqual([]);
});

test('a goal that the frozen tensors exceed is refused before training', async () => {
  const events: string[] = [];
  const scenario = { data, model: wide(false), compression: { goal: '3 kB' } };
  await expect(runs.run(scenario, { onEvent: ({ type }) => events.push(type) })).rejects.toThrow(
    /compression\.goal.*3 kB is too small.*frozen tensors take 44 kB.*unfreeze layers/,
  );
  expect(events).toEqual([]);
});
