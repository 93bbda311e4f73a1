/** @module-tag slow */

import { expect, test } from 'vitest';
import { resolveExchange } from '../../peer/strategies/exchange-settings.ts';
import { roundSteps } from '../../trainer/compare/trainer-run.ts';
import type { Manifest } from '../../trainer/manifest.ts';
import { drawSwarm } from '../campaign/draw-swarm.ts';
import { syntheticWorkload } from '../campaign/synthetic-workload.ts';
import { expectExactlyOnce, type Outcome, runAudited } from './law.ts';
import { swingingModel } from './swinging-model.ts';

const TARGET = 0.5;
const SEEDS = 40;

/** Runs the swarm for a seed, with a swinging accuracy and no faults. */
function swarm(seed: number, replaced: Partial<Manifest> = {}): Promise<Outcome> {
  const drawn = drawSwarm(seed, syntheticWorkload.subject);
  const { peers, training, exchange, target } = drawn.manifest;
  const everySamples = 4 * training.batchSize * roundSteps({ exchange }) * peers;
  const manifest = {
    ...drawn.manifest,
    ...replaced,
    target: { ...target, value: TARGET },
    evaluation: { everySamples, samples: 1 },
  };
  return runAudited(swingingModel, { ...drawn, manifest, faults: [] });
}

const reached = ({ events }: Outcome) => events.filter(({ type }) => type === 'converged').length;
const wentOn = ({ events }: Outcome) =>
  events.some((event) => event.type === 'warning' && event.code === 'TARGET_LOST');

test('a swarm that reports reaching its target never saves a model below it', async () => {
  let after = 0;
  let missed = 0;
  for (let seed = 1; seed <= SEEDS; seed++) {
    const outcome = await swarm(seed);
    const { reports } = outcome;
    expectExactlyOnce(outcome);
    for (const { vector } of reports) expect(vector).toEqual(reports[0]!.vector);
    const holds = reports[0]!.accuracy! >= TARGET;
    expect([seed, reached(outcome)]).toEqual([seed, holds ? reports.length : 0]);
    if (!holds) missed++;
    else if (wentOn(outcome)) after++;
  }
  // In half of the runs, the last updates undo the target. Those swarms keep training, and nearly all reach it later.
  expect(after).toBeGreaterThan(SEEDS / 4);
  expect(missed).toBeLessThan(SEEDS / 10);
});

test('if each peer saves its own model, every model meets the target', async () => {
  const compression = { enabled: true, density: [0.3, 0.5, 0.8, 1], levels: null };
  let converged = 0;
  for (let seed = 1; seed <= SEEDS / 3; seed++) {
    const outcome = await swarm(seed, { compression });
    const { reports } = outcome;
    const holding = reports.filter(({ accuracy }) => accuracy! >= TARGET).length;
    expect([seed, reached(outcome)]).toEqual([seed, holding === reports.length ? reports.length : 0]);
    for (const { vector } of reports) expect(vector).toEqual(reports[0]!.vector);
    if (reached(outcome) > 0) converged++;
  }
  expect(converged).toBeGreaterThan(0);
});

test('peers that exchange nothing evaluate their own models, and wait for the median to reach the target', async () => {
  const { exchange } = drawSwarm(1, syntheticWorkload.subject).manifest;
  let told = 0;
  for (let seed = 1; seed <= SEEDS; seed++) {
    const outcome = await swarm(seed, { exchange: resolveExchange({ localSteps: 1, ...exchange, strategy: 'none' }) });
    const { reports } = outcome;
    if (reached(outcome) <= reports.length / 2) continue;
    told++;
    const holding = reports.filter(({ accuracy }) => accuracy! >= TARGET).length;
    expect([seed, holding > reports.length / 2]).toEqual([seed, true]);
  }
  expect(told).toBeGreaterThan(SEEDS / 2);
});
