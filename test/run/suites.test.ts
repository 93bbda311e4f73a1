import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { cpuSecondsOfProcessTree } from './cpu-time.ts';
import { filterOf, SUITES, suiteOf, TAGS } from './suites.ts';
import { cpuTimesOf, summaryOf } from './summary.ts';

function isSelected(filter: string, tags: readonly string[]): boolean {
  const holds = (term: string) => (term.startsWith('not ') ? !tags.includes(term.slice(4)) : tags.includes(term));
  return filter.slice(1, -1).split(' and ').every(holds);
}

test('any combination of tags is selected by exactly one suite', () => {
  for (let bits = 0; bits < 2 ** TAGS.length; bits++) {
    const tags = TAGS.filter((_, index) => bits & (1 << index));
    expect(SUITES.filter((suite) => isSelected(filterOf([suite], 'node'), tags))).toEqual([suiteOf(tags)]);
  }
});

test('the GitHub workflow has a job for every suite', () => {
  const { jobs } = parse(readFileSync('.github/workflows/test.yml', 'utf8'));
  expect(jobs.node.steps.at(-1).run).toBe('npm install && npm test');
  expect([...new Set(jobs.suite.strategy.matrix.suite.map((args: string) => args.split(' ')[0]))]).toEqual(TAGS);
});

test('.ci/run names every suite', () => {
  const [, others] = /^npm test "\$@"$.*^npm test -- ([a-z ]+) "\$@"$/ms.exec(readFileSync('.ci/run', 'utf8'))!;
  expect(others!.split(' ')).toEqual(TAGS);
});

test('every invariant names a test that exists', () => {
  const table = readFileSync('ARCHITECTURE.md', 'utf8').split('## Invariants')[1]!;
  const tests = table
    .trim()
    .split('\n')
    .slice(2)
    .flatMap((row) => row.match(/(?<=`)(python\/)?tests?\/[^`]+/g) ?? [row]);
  expect(tests.filter((path) => !existsSync(path))).toEqual([]);
});

test("a file's CPU time is summed over its suites and its pytest tests", () => {
  const outcomes = Object.entries({
    'a.ts (node)': 1,
    'b.py::x[1 (2)]': 2,
    'a.ts (slow)': 3,
    'b.py::y': 2.5,
    lint: null,
  }).map(([name, cpuSeconds]) => ({ name, passed: 1, skipped: 0, failures: [], ...(cpuSeconds && { cpuSeconds }) }));
  expect(cpuTimesOf(outcomes)).toEqual(['    4.5 s  b.py', '    4.0 s  a.ts']);
});

test.runIf(process.platform === 'linux')('the CPU time includes that of a grandchild', () => {
  const before = cpuSecondsOfProcessTree();
  const own = process.cpuUsage();
  const spin = 'while (process.cpuUsage().user < 300_000);';
  spawnSync('sh', ['-c', `"$0" -e '${spin}'; true`, process.execPath]);
  const { user, system } = process.cpuUsage(own);
  expect(cpuSecondsOfProcessTree() - before - (user + system) / 1e6).toBeGreaterThan(0.25);
});

test('a run ends with its failures, its totals and the suites that it left out', () => {
  const outcomes = [
    { name: 'a', passed: 2, skipped: 1, failures: [] },
    { name: 'b', passed: 1, skipped: 0, failures: ['adds:\n  expected 2'] },
  ];
  const summary = summaryOf(outcomes, ['node']);
  expect(summary).toMatch(/^FAILED b: adds: expected 2\n.*--resume.*\n3 passed, 1 failed, 1 skipped\n/);
  expect([...summary.matchAll(/^ {2}(\w+) +needs/gm)].map(([, suite]) => suite)).toEqual(TAGS);
  expect(summaryOf(outcomes.slice(0, 1), SUITES)).toBe('2 passed, 0 failed, 1 skipped');
});
