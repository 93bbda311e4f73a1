import { parseHTML } from 'linkedom';
import { expect, test } from 'vitest';
import type { Comparison, MeasuredSystem } from '../../../runner/compare/comparison.ts';
import { runsCsv } from '../../../runner/compare/csv.ts';
import { findingsOf, tableOf } from '../../../runner/compare/findings.ts';
import { comparisonPage, figureFiles } from '../../../runner/compare/page.ts';
import type { ParameterValues } from '../../../runner/compare/parameters.ts';
import { variantName } from '../../../runner/compare/variants.ts';
import { comparisonOf, planOf, runOf, systemOf, TARGET } from './comparisons.ts';

const pageOf = (comparison: Comparison) =>
  comparisonPage([{ comparison, findings: findingsOf(comparison, ['compare']) }]);
const strategies = comparisonOf([systemOf('fast', 10, 11, 9, 10.4, 9.6), systemOf('slow', null, null)]);

test('the table shows times, confidence intervals and misses', () => {
  expect(tableOf(strategies, findingsOf(strategies, []))).toEqual([
    ['system', 'time to target', '95% interval', 'reached', 'final loss', 'sent', 'steps'],
    ['fast', '10.0 s', expect.stringMatching(/^\d.\d\d s to 1\d.\d s$/), '5 of 5', '1.6', '10 kB', '10'],
    ['slow', 'not reached', '–', '0 of 2', '3', '–', '–'],
  ]);
});

test('the confidence interval of a time is never negative', () => {
  const [row] = findingsOf(comparisonOf([systemOf('one', 21, 27)]), []).rows;
  expect(row!.seconds).toEqual({ mean: 24, low: 0, high: expect.closeTo(24 + 12.706 * 3) });
});

test('the page has the verdict and all figures, and no external resources', () => {
  const page = pageOf(strategies);
  expect(page).toContain('Only fast reaches the target');
  expect([...page.matchAll(/<h2>(.*?)<\/h2>/g)].map(([, title]) => title)).toEqual([
    'Time to target',
    'Median loss vs. time',
    'Median loss vs. bytes sent',
    'Bytes sent to target',
    'Statistical efficiency: steps to target',
    'Hardware efficiency: steps per second',
  ]);
  expect(page).not.toMatch(/<script|src=|href=|NaN/);
});

test('with lengths, the page plots the final score against time', () => {
  const runs = [3, 1].map((finalScore, index) => runOf(1, { finalScore }, { length: index + 1 }));
  expect(pageOf(comparisonOf([systemOf('one', runs)], { plan: planOf({ lengths: [1, 2] }) }))).toContain(
    '<h2>Complete runs: final loss vs. time</h2>',
  );
});

test('each kind of replica has a curve, and a point for its file', () => {
  const kinds = [runOf(5, { fileBytes: 9000 }), runOf(9, { replica: '4 bits', fileBytes: 1000 })];
  const run = runOf(5, {}, { replicas: kinds.flatMap(({ replicas }) => replicas), length: 1 });
  const system = { ...systemOf('swarm', run), firstRuns: [run] };
  const { document } = parseHTML(pageOf(comparisonOf([system], { plan: planOf({ lengths: 'searched' }) })));
  const marksIn = (title: string, selector: string) =>
    [...document.querySelectorAll('section')]
      .find((section) => section.querySelector('h2')!.textContent === title)!
      .querySelectorAll(`.wide-only ${selector}`);
  expect(marksIn('The scenario as written: loss vs. time', '[aria-label=line] path')).toHaveLength(2);
  expect(marksIn('Final loss vs. file size', 'circle')).toHaveLength(2);
});

test.each([[null], [0], [20]])("warnings reach the page, and users' names stay text, with a time of %s", (seconds) => {
  const systems = [
    systemOf('one machine', seconds),
    systemOf('<u>', runOf(seconds, {}, { warningMessages: [{ code: 'LINK_TOO_SLOW', message: 'it is <b>slow' }] })),
  ];
  const page = pageOf(
    comparisonOf(systems, { title: '<b>', target: { ...TARGET, metric: '<i>' }, warnings: ['<s> is odd.'] }),
  );
  expect(page).toMatch(/Warning:.* is odd.*Warning:.*LINK_TOO_SLOW/s);
  expect(parseHTML(page).document.querySelectorAll('b, s, u, i:not([style])')).toHaveLength(0);
  expect(page).not.toContain('NaN');
});

function sweptOf(series: string, swept: ParameterValues, seconds: number): MeasuredSystem {
  const system = systemOf(series, seconds);
  return { ...system, name: variantName(series, { swept }), swept, parameters: swept };
}

test('a swept parameter has a figure and a column, and each row is compared with the machine that has its value', () => {
  const comparison = comparisonOf([
    sweptOf('one machine', { 'parameters.x': 0 }, 40),
    sweptOf('one machine', { 'parameters.x': 2 }, 20),
    sweptOf('swarm', { 'parameters.x': 0 }, 10),
    sweptOf('swarm', { 'parameters.x': 2 }, 10),
    systemOf('other', 5),
  ]);
  const findings = findingsOf(comparison, []);
  expect(findings.rows.map(({ speedUp }) => speedUp!.factor)).toEqual([1, 1, 4, 2, 4]);
  const svg = figureFiles([{ comparison, findings }]).get('time-to-target-vs-x.svg')!;
  expect([svg.match(/<circle/g)!.length, svg.includes('NaN')]).toEqual([4, false]);
  expect(runsCsv([comparison]).match(/[^,]*\n/g)).toEqual(['parameters.x\n', '0\n', '2\n', '0\n', '2\n', '\n']);
});

test("each figure is a file, in which users' text stays text, as it does in the CSV", () => {
  const comparison = comparisonOf([sweptOf('<u>&', { mode: '=1+1' }, 10), systemOf('"b"', 20)], { title: '<b>\u0007' });
  const files = figureFiles([{ comparison, findings: findingsOf(comparison, []) }]);
  expect(files.size).toBe(pageOf(comparison).match(/<h2>/g)!.length);
  expect(files.get('time-to-target.svg')).toMatch(/^<svg xmlns=.*&lt;u&gt;&amp;, mode==1\+1/s);
  for (const svg of files.values())
    expect([svg.includes('\u0007'), /<[ub]>|&(?!#?\w+;)/.test(svg)]).toEqual([false, false]);
  expect(runsCsv([comparison])).toContain(`,"'=1+1"`);
});

test.each([
  [2, ['time-to-target-vs-peers.svg', 'time-to-target-vs-link-speed.svg']],
  [8, ['time-to-target-vs-peers-with-8-mbit-s.svg', 'time-to-target-vs-link-speed.svg']],
])('a sweep over peers and %d links has a line for one machine in each figure', (links, names) => {
  const swarms = [2, 4].flatMap((peers) =>
    Array.from({ length: links }, (_, index) => ({
      ...systemOf(`${peers} at ${index + 1}`, 40 / peers),
      point: { series: 'swarm', peers, linkMbits: index + 1, stepMs: null },
    })),
  );
  const comparison = comparisonOf([systemOf('one machine', 40), ...swarms]);
  const files = figureFiles([{ comparison, findings: findingsOf(comparison, []) }]);
  for (const name of names) expect(files.get(name)).toMatch(/>one machine<.*stroke-dasharray="6 3"[^>]*><line/s);
});
