import { expect, test } from 'vitest';
import { defineScenario } from '../../../api/define-scenario.ts';
import { withCurrentNames, withStoredNames } from '../../../src/config/former-names.ts';
import { resolveScenario } from '../../../trainer/resolver/define-scenario.ts';
import { applyOverrides, parseOverride } from '../../../trainer/resolver/overrides.ts';

const former = {
  data: { kind: 'pictures', shards: 'dealt' },
  training: { batch: 8, rate: 0.5, decay: 0.25, optimiser: 'adamw' },
  compression: { quantiser: ['k-means', 'learnt-steps'], regulariser: 'l1', pruner: 'learnt-thresholds' },
};
const current = {
  data: { kind: 'images', shards: 'split' },
  training: { batchSize: 8, learningRate: 0.5, weightDecay: 0.25, optimizer: 'adamw' },
  compression: { quantizer: ['k-means', 'learned-steps'], regularizer: 'l1', pruner: 'learned-thresholds' },
};
const required = { name: 'a', target: { value: 0.9 }, limits: { samples: 100 } };

test('a scenario means the same under its former names', () => {
  expect(resolveScenario({ ...required, ...former })).toEqual(resolveScenario({ ...required, ...current }));
});

test('manifests are stored under the former names and read back under the current ones', () => {
  expect(withStoredNames(current)).toEqual(former);
  expect(withCurrentNames(former)).toEqual(current);
});

test('an override under either name replaces a field under the other', () => {
  const rateAfter = (training: object, override: string) =>
    resolveScenario(applyOverrides(defineScenario({ ...required, training }), [parseOverride(override)])).training;
  expect(rateAfter({ rate: 0.5 }, 'training.learningRate=2')).toMatchObject({ learningRate: 2 });
  expect(rateAfter({ learningRate: 0.5 }, 'training.rate=2')).toMatchObject({ learningRate: 2 });
});
