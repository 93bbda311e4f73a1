import { expect, test } from 'vitest';
import { boostOf, type ContributionConditions } from '../../../peer/replica/contribution.ts';

const planned: ContributionConditions = {
  rule: 'mean',
  scaling: 'linear',
  members: 64,
  localSteps: 4,
  waits: false,
  history: { agreement: 0 },
};

test.each([
  ['a large swarm with short rounds', {}, 3],
  ['a large swarm with long rounds', { localSteps: 32 }, 1],
  ['a small swarm', { members: 4 }, 1],
  ['a pinned plan', { history: null }, 1],
])('the boost of %s', (_, change, expected) => {
  expect(boostOf({ ...planned, ...change }, 0)).toBe(expected);
});

test('non-IID shards boost only the steps of an adaptive optimizer', () => {
  expect(boostOf({ ...planned, members: 2 }, 1)).toBe(1);
  expect(boostOf({ ...planned, members: 2, scaling: 'adaptive' }, 1)).toBe(2);
});
