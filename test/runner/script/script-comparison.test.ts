import { expect, test } from 'vitest';
import { scriptComparisonPage } from '../../../runner/script/compare/comparison-page.ts';
import type { ScriptComparison } from '../../../runner/script/compare/script-comparison.ts';
import { scriptVerdict } from '../../../runner/script/compare/script-comparison.ts';

/** Each system is the times of its seeds, in runs of 50 seconds. */
function comparisonOf(times: (number | null)[][]): ScriptComparison {
  const run = {
    seed: 1,
    bytesToTarget: 0,
    trainingSeconds: 50,
    finalScore: 1,
    warnings: [],
    hasSlowStart: false,
    reportFile: '',
    curve: [],
  };
  const systems = times.map((seeds, index) => ({
    name: index === 0 ? 'one machine' : `${2 * index} peers`,
    peers: 2 * index || 1,
    linkMbits: null,
    runs: seeds.map((timeToTargetSeconds) => ({ ...run, timeToTargetSeconds })),
  }));
  return { name: '<b>', target: { metric: '<i>', better: 'lower', value: 2 }, simulation: null, systems };
}

test.each([
  [[[40], [39], [10]], /^The swarm pays: 4 peers .* 4.0 times as fast as one machine, but 2 peers show no clear gain/],
  [[[null], [20]], /^The swarm pays: .* more than 2.5 times/],
  [[[null], [49]], /^The swarm may pay/],
  [[[20], [30]], /^The swarm does not pay: at best/],
  [
    [
      [20, 20, 20],
      [1, null, null],
    ],
    /^The swarm does not pay: only one machine/,
  ],
  [
    [
      [40, 40, 40],
      [10, null, 20],
    ],
    /2.0 times/,
  ],
  [[[null], [null]], /^Neither/],
  [[[0], [0]], /harder target/],
])('the verdict on the times %j', (times, verdict) => {
  const comparison = comparisonOf(times);
  expect(scriptVerdict(comparison)).toMatch(verdict);
  expect(scriptComparisonPage([comparison])).not.toMatch(/<b>|<i>|NaN/);
});
