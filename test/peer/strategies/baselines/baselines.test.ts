import { expect, test } from 'vitest';
import { LookaheadBuffer } from '../../../../peer/learner/lookahead-buffer.ts';
import { Replica } from '../../../../peer/replica/replica.ts';
import { ResidualSelector } from '../../../../peer/replica/residual-selector.ts';
import { strategyOf } from '../../../../peer/strategies/registry.ts';
import { seededRandom } from '../../../../src/support/random.ts';
import { swarmConfigOf } from '../../../../trainer/learner/swarm-config-of.ts';
import { optimizerOf } from '../../../../trainer/optimizers/optimizers.ts';
import { layoutOf } from '../../../support/layouts.ts';
import { testManifest } from '../../../support/manifest.ts';
import { stepInput } from '../../../support/step-input.ts';

const UNIT = 2 ** -24;
const RATE = 0.1;

/** Creates a small peer that applies `gradient` in every round and returns each published update as numbers. */
function peerOf(strategy: string, gradient: readonly number[], partitions = 1) {
  const layout = layoutOf([{ name: 'kernel', shape: [gradient.length] }]);
  const { fixed } = strategyOf({ strategy });
  const manifest = testManifest({ exchange: { partitions, ...fixed, strategy } });
  const replica = new Replica(new Int32Array(layout.size), { unit: UNIT, origin: 'a/1', hashSeed: 3 });
  const selector = new ResidualSelector(replica, seededRandom(1), manifest.exchange);
  const config = { ...swarmConfigOf(manifest), layout };
  const { createPublisher, settings, lookahead: kind = manifest.exchange.lookahead } = strategyOf(manifest.exchange);
  const publisher = createPublisher({ config, replica, selector, phase: 0, sinceMs: null });
  const optimizer = optimizerOf(manifest.training).create(layout, manifest.training);
  const lookahead = new LookaheadBuffer(kind, replica);
  const setting = settings(config)(manifest.limits.samples);
  let round = 0;
  return {
    lookahead,
    replica,
    async next(): Promise<number[]> {
      lookahead.beginRound({ members: 2, delayRounds: 1, localSteps: setting.localSteps, labelSkew: 0 });
      for (let step = 0; step < setting.localSteps; step++) {
        replica.applyStep(optimizer, stepInput(Float32Array.from(gradient), RATE));
        lookahead.onStep(optimizer.latest);
      }
      const times = { beganMs: 0, nowMs: 1 };
      const { delta, sparse } = await publisher.publication({ round: round++, setting, mask: null, ...times });
      replica.publish(delta);
      lookahead.published(delta);
      if (sparse && lookahead.masksMomentum) optimizer.published(delta);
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
test('Ako sends each coordinate of each step exactly once, a partition at a time', async () => {
  const { next } = peerOf('ako', [1, 1, 1, 1], 2);
  expect(await next()).toEqual(close([-0.1, -0.1, 0, 0]));
  expect(await next()).toEqual(close([0, 0, -0.29, -0.29]));
  expect(await next()).toEqual(close([-0.19 - 0.271, -0.19 - 0.271, 0, 0]));
  expect(await next()).toEqual(close([0, 0, -0.271 - 0.3439, -0.271 - 0.3439]));
});

test('DGC accumulates steps with momentum, sends the largest entry, and masks its momentum', async () => {
  const { next, lookahead, replica } = peerOf('dgc', [1, 0.6]);
  expect(await next()).toEqual(close([-0.1, 0]));
  // The first entry holds only the new step, 0.1, instead of 0.19 with momentum. The second holds 0.06 + 0.114.
  expect(await next()).toEqual(close([0, -0.174]));
  expect(replica.residual[0]).toBeCloseTo(-0.1, 6);
  // Gradients are computed at the shared weights.
  expect(lookahead.factor).toBe(0);
});

test('SparseLoCo takes thirty steps from the shared weights, and keeps what it does not send', async () => {
  const { next, lookahead, replica } = peerOf('sparseloco', [0.1, 0.05]);
  // A tenth of the sum of `1 - 0.9^k` over thirty steps.
  const gathered = (30 - (0.9 * (1 - 0.9 ** 30)) / 0.1) / 10;
  expect(await next()).toEqual(close([-gathered, 0]));
  expect(replica.residual[1]).toBeCloseTo(-gathered / 2, 5);
  lookahead.beginRound({ members: 2, delayRounds: 1, localSteps: 30, labelSkew: 0 });
  expect([...lookahead.ahead]).toEqual([0, 0]);
});
