import { expect, test } from 'vitest';
import { StreamRule } from '../../../peer/replica/stream-rule.ts';
import { layoutOf } from '../../support/layouts.ts';

function factorsAfter(left: number, scale: number, overlap = 1, conflict = 0) {
  const rule = new StreamRule(layoutOf([{ name: 'weight', shape: [8] }]));
  rule.published([{ tensor: 0, left, scale }]);
  return rule.factors(0, overlap, { members: 4, scaling: 'linear', mayDecay: true, conflict });
}

test.each([
  [0.98, 1],
  [0.85, 0.97],
  [0.32, 0.65],
  [0, 0.25],
])('with %f left and a scale of %f, a lasting direction reaches the swarm as the mean of the steps', (left, scale) => {
  const { decay, contribution } = factorsAfter(left, scale);
  let [residual, published] = [0, 0];
  for (let pass = 0; pass < 1000; pass++) {
    residual = decay * residual + contribution;
    published = scale * (1 - left) * residual;
    residual -= published;
  }
  expect(published).toBeCloseTo(1 / 4, 6);
});

test('a tensor that the link carries in full does not decay', () => {
  expect(factorsAfter(0, 0.25).decay).toBe(1);
});

test('rows that no other peer changes keep their whole steps, however little an update captures', () => {
  expect(factorsAfter(0.9, 1, 0)).toEqual({ decay: 1, contribution: 1, lookahead: 1 });
});

test('with non-IID shards, a replica begins its pass behind the shared weights, unless its residual is a backlog', () => {
  expect(factorsAfter(0.32, 0.65, 1, 1).lookahead).toBeLessThan(0);
  expect(factorsAfter(0.85, 0.97, 1, 1)).toEqual(factorsAfter(0.85, 0.97));
});
