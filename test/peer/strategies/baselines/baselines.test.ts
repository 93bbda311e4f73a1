import { expect, test } from 'vitest';
import { Accumulator } from '../../../../peer/accumulator/vectors/accumulator.ts';
import { ResidualSelector } from '../../../../peer/accumulator/vectors/residual-selector.ts';
import { PlainRule } from '../../../../peer/strategies/plain-rule.ts';
import { strategyNamed } from '../../../../peer/strategies/registry.ts';
import { partitionRange } from '../../../../src/sum/delta.ts';
import { seededRandom } from '../../../../src/support/random.ts';
import { swarmConfigOf } from '../../../../trainer/learner/swarm-config-of.ts';
import { optimizerOf } from '../../../../trainer/optimizers/optimizers.ts';
import { layoutOf } from '../../../support/layouts.ts';
import { pinnedManifest, pinnedStrategyOf } from '../../../support/manifest.ts';
import { stepInput } from '../../../support/step-input.ts';

const UNIT = 2 ** -24;
const RATE = 0.1;

/** Creates a small peer that applies `gradient` in every round and returns each published update as numbers. */
function peerOf(strategy: string, gradient: readonly number[], partitions = 1) {
  const layout = layoutOf([{ name: 'kernel', shape: [gradient.length] }]);
  const { defaults } = strategyNamed(strategy);
  const manifest = pinnedManifest({ exchange: { partitions, ...defaults, strategy } });
  const accumulator = new Accumulator(new Int32Array(layout.size), { unit: UNIT, origin: 'a/1', hashSeed: 3 });
  const selector = new ResidualSelector(accumulator, seededRandom(1), swarmConfigOf(manifest).exchange);
  const config = { ...swarmConfigOf(manifest), layout };
  const { encode, settings, lookahead = config.exchange.lookahead } = pinnedStrategyOf(manifest);
  const optimizer = optimizerOf(manifest.training).create(layout, manifest.training);
  const rule = new PlainRule(lookahead, accumulator);
  const setting = settings(config)(manifest.limits.samples);
  let round = 0;
  return {
    rule,
    accumulator,
    next(): number[] {
      rule.beginRound({ members: 2, delayRounds: 1, localSteps: setting.localSteps, labelSkew: 0 });
      for (let step = 0; step < setting.localSteps; step++) {
        const weights = rule.handOut();
        optimizer.step(stepInput(Float32Array.from(gradient), RATE * rule.stepScale), weights, null);
        rule.accumulate(weights);
      }
      const range = partitionRange(round++ % setting.partitions, setting.partitions, layout.size);
      const { delta } = encode({
        config,
        accumulator,
        selector,
        shard: 0,
        range,
        density: setting.density,
        mask: null,
      });
      accumulator.publish(delta);
      rule.published(delta);
      if (delta.positions !== null && rule.masksMomentum) optimizer.published(delta);
      const update = gradient.map(() => 0);
      delta.values.forEach((value, k) => {
        update[delta.positions?.[k] ?? delta.offset + k] = value * UNIT;
      });
      return update;
    },
  };
}

const close = (values: readonly number[]) => values.map((value) => expect.closeTo(value, 6));

// With a gradient of 1 and a momentum of 0.9 the steps are 0.1, 0.19, 0.271 and 0.3439.
test('Ako sends each coordinate of each step exactly once, a partition at a time', () => {
  const { next } = peerOf('ako', [1, 1, 1, 1], 2);
  expect(next()).toEqual(close([-0.1, -0.1, 0, 0]));
  expect(next()).toEqual(close([0, 0, -0.29, -0.29]));
  expect(next()).toEqual(close([-0.19 - 0.271, -0.19 - 0.271, 0, 0]));
  expect(next()).toEqual(close([0, 0, -0.271 - 0.3439, -0.271 - 0.3439]));
});

test('DGC accumulates steps with momentum, sends the largest entry, and masks its momentum', () => {
  const { next, rule, accumulator } = peerOf('dgc', [1, 0.6]);
  expect(next()).toEqual(close([-0.1, 0]));
  // The first entry holds only the new step, 0.1, instead of 0.19 with momentum. The second holds 0.06 + 0.114.
  expect(next()).toEqual(close([0, -0.174]));
  expect(accumulator.residual[0]).toBeCloseTo(-0.1, 6);
  // Gradients are computed at the shared weights.
  expect(rule.factor).toBe(0);
});

test('SparseLoCo takes thirty steps from the shared weights, and keeps what it does not send', () => {
  const { next, rule, accumulator } = peerOf('sparseloco', [0.1, 0.05]);
  // A tenth of the sum of `1 - 0.9^k` over thirty steps.
  const gathered = (30 - (0.9 * (1 - 0.9 ** 30)) / 0.1) / 10;
  expect(next()).toEqual(close([-gathered, 0]));
  expect(accumulator.residual[1]).toBeCloseTo(-gathered / 2, 5);
  rule.beginRound({ members: 2, delayRounds: 1, localSteps: 30, labelSkew: 0 });
  expect([...rule.handOut()]).toEqual(close([-gathered, 0]));
});
