import { setTimeout } from 'node:timers/promises';
import pLimit from 'p-limit';
import { expect, test } from 'vitest';
import type { ComparedWorkload, LengthRange, System, Trial, TrialPlan } from '../../../runner/compare/comparison.ts';
import { findingsOf } from '../../../runner/compare/findings.ts';
import { runGrid } from '../../../runner/compare/grid.ts';
import { Progress } from '../../../runner/compare/progress.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { planOf, pointOf, runOf, TARGET } from './comparisons.ts';

interface Law {
  /** The length that each kind of replica needs. */
  readonly needs: Readonly<Record<string, number>>;
  readonly secondsPerLength?: number;
  /** The standard deviation of the logarithm of those lengths over the seeds. */
  readonly spread?: number;
  readonly tookMs?: number;
  readonly isDeferred?: boolean;
}

const SCENARIO: LengthRange = { shortest: 10, isWhole: true, own: 10_000 };
const SCRIPT: LengthRange = { shortest: 1, isWhole: true, own: null };
const NEVER = Number.POSITIVE_INFINITY;

/** Compares systems whose final scores follow a formula. */
async function compared(laws: Record<string, Law>, plan: Partial<TrialPlan> = {}, range = SCENARIO, jobs?: number) {
  const trials: (Trial & { name: string })[] = [];
  const inTurn = pLimit(jobs ?? 1);
  const systemOf = ([name, law]: [string, Law]): System => {
    const { needs, secondsPerLength = 1, spread = 0, tookMs = 0, isDeferred = false } = law;
    const run = async ({ seed, length }: Trial) => {
      trials.push({ name, seed, length });
      if (jobs) await inTurn(() => setTimeout(seededRandom(`${jobs} ${trials.length}`).below(3)));
      const luck = Math.exp(spread * seededRandom(`${name} ${seed}`).normal());
      const steps = length ?? range.own!;
      const replicas = Object.entries(needs).flatMap(([kind, needed]) => {
        const finalScore = Math.min(9, TARGET.value + Math.log((luck * needed) / steps));
        return runOf(1, { replica: kind === 'dense' ? null : kind, finalScore }).replicas;
      });
      const total = { seconds: secondsPerLength * steps, bytes: 0, samples: steps };
      const [first] = Object.values(needs);
      return runOf(1, {}, { replicas, total, steps, tookMs, neededLength: first! < steps ? 1.5 * first! : null });
    };
    return {
      name,
      isBaseline: name === 'one machine',
      point: pointOf(name),
      isDeferred,
      runners: [{ name, range, run }],
    };
  };
  const systems = Object.entries(laws).map(systemOf);
  const workload: ComparedWorkload = {
    folder: '',
    systems: systems.length,
    ...(jobs && { jobs }),
    plan: planOf({ seeds: null, lengths: 'searched', refines: true, skipsHopeless: true, ...plan }),
    async *settings() {
      const review = () => ({ doubts: [], warnings: [], notes: [], json: {} });
      const lengthUnit = range.own === null ? null : 'samples';
      yield { name: '', title: '', target: TARGET, firstSeed: 1, unit: 'steps', lengthUnit, systems, review };
    },
  };
  const first: string[][] = [];
  const [comparison] = await runGrid(workload, new Progress({ write() {} }), async ([each]) => {
    first.push(
      each!.systems.map(({ name }) => name),
      [...new Set(trials.map(({ name }) => name))],
    );
  });
  const findings = findingsOf(comparison!, ['compare', 'a.ts']);
  return { ...findings, trials, first, seeds: findings.rows.map((row) => row.seeds) };
}

const fiveTimes = (length: number) => Array.from({ length: 5 }, () => length);

const pair = (speedUp: number, more: Partial<Law> = {}): Record<string, Law> => ({
  'one machine': { needs: { dense: 1000 }, ...more },
  swarm: { needs: { dense: 1800 }, secondsPerLength: 1 / (1.8 * speedUp), ...more },
});

test.each([
  ['a scenario', SCENARIO],
  ['a script', SCRIPT],
])('%s gets the shortest sufficient run of each system, and no more seeds than it needs', async (_, range) => {
  const { outcome, rows, trials } = await compared(pair(3), {}, range);
  expect([outcome, rows]).toMatchObject([
    'pays',
    [{ lengths: fiveTimes(1000) }, { lengths: fiveTimes(1800), speedUp: { factor: expect.closeTo(3) } }],
  ]);
  expect(trials.filter(({ seed }) => seed === 3).length).toBeLessThanOrEqual(6);
});

test('seeds that differ are added until the ratio is precise', async () => {
  const { outcome, rows, seeds } = await compared(pair(1.8, { spread: 0.2 }));
  expect(outcome).toBe('pays');
  expect(seeds[0]).toBeGreaterThan(5);
  expect(Math.abs(Math.log(rows[1]!.speedUp!.factor / 1.8))).toBeLessThan(Math.log(1.25));
});

test('a tie uses all seeds, and states the range of the speed-up', async () => {
  const { reasons, seeds, rows, command } = await compared(pair(1.1, { spread: 0.2 }));
  expect([reasons, seeds, command]).toEqual([['SEED_SPREAD'], [10, 10], 'murmur compare a.ts --seeds 40']);
  expect(rows[1]!.speedUpRange).toEqual({
    low: expect.toSatisfy((low: number) => low > 0.6 && low < 1.1),
    high: expect.toSatisfy((high: number) => high > 1.1 && high < 2),
  });
});

test('no seed starts once the time is spent, and a decisive verdict is not refined for long', async () => {
  const slow = { spread: 0.2, tookMs: 60_000 };
  expect(await compared(pair(1.15, { tookMs: 60_000 }), { maxMinutes: 5 })).toMatchObject({
    seeds: [1, 1],
    outcome: 'cannot-tell',
    command: 'murmur compare a.ts --max-minutes 20',
  });
  expect(await compared(pair(4, slow))).toMatchObject({ outcome: 'pays', seeds: [1, 1] });
  expect((await compared(pair(1.7, { tookMs: 30_000 }))).seeds).toEqual([3, 3]);
});

test('explicit seeds and lengths are run as given', async () => {
  const { trials } = await compared(pair(3), { seeds: 2, lengths: [500, 1500, 2000, 4000] });
  expect(trials.map(({ name, seed, length }) => `${name[0]}${seed}:${length}`).join(' ')).toBe(
    'o1:500 o1:1500 s1:500 s1:1500 s1:2000 o2:500 o2:1500 s2:500 s2:1500 s2:2000',
  );
});

test('deferred systems run after the first verdict, with only the seeds that they need', async () => {
  const rival = { needs: { dense: 1000 }, secondsPerLength: 0.9, spread: 0.2, isDeferred: true };
  const { first, seeds } = await compared({ rival, ...pair(3) });
  expect(first).toEqual([
    ['one machine', 'swarm'],
    ['one machine', 'swarm'],
  ]);
  expect(seeds).toEqual([10, 10, 5]);
});

test('a speed-up compares the same seeds, although one machine gets more for another system', async () => {
  const rival = { needs: { dense: 1000 }, secondsPerLength: 0.9, spread: 0.2, isDeferred: true };
  const laws = pair(3, { spread: 0.1 });
  const [alone, beside] = [await compared(laws), await compared({ rival, ...laws })];
  expect(beside.seeds[0]).toBeGreaterThan(alone.seeds[0]!);
  expect(beside.rows[2]!.speedUp).toEqual(alone.rows[1]!.speedUp);
  expect(beside.notes.at(-1)).toContain('only those seeds');
});

test('a decisive swarm gets an interval too, if another system needs three seeds', async () => {
  const slow = { tookMs: 30_000 };
  const rival = { needs: { dense: 1000 }, secondsPerLength: 1.7, isDeferred: true, ...slow };
  expect((await compared({ rival, ...pair(4, slow) })).seeds).toEqual([3, 3, 3]);
});

test('a replica that never meets the target gets two seeds, and leaves the others their times', async () => {
  const needs = { dense: 1000, small: 2200, tiny: NEVER };
  const { outcome, rows, trials } = await compared({
    'one machine': { needs },
    swarm: { needs, secondsPerLength: 0.3 },
  });
  expect([outcome, rows.slice(3)]).toMatchObject([
    'pays',
    [{ lengths: fiveTimes(1000) }, { lengths: fiveTimes(2200) }, { seeds: 2, reached: 0 }],
  ]);
  expect(Math.max(...trials.map(({ length }) => length ?? 0))).toBeLessThan(5 * SCENARIO.own!);
});

test('a large swarm trains on beyond the limit until it has lost', async () => {
  const laws = {
    'one machine': { needs: { dense: 8000 } },
    swarm: { needs: { dense: NEVER }, secondsPerLength: 1 / 16 },
  };
  expect((await compared(laws)).outcome).toBe('does-not-pay');
});

test("a script's search ends when longer runs stop helping", async () => {
  const { reasons, trials } = await compared(pair(3, { needs: { dense: NEVER } }), {}, SCRIPT);
  expect(reasons).toEqual(['RUN_TOO_SHORT']);
  expect(Math.max(...trials.map(({ length }) => length!))).toBeLessThan(1000);
});

test('a target that one step meets is called trivial', async () => {
  expect((await compared(pair(3, { needs: { dense: 2 } }))).reasons).toEqual(['TARGET_TRIVIAL']);
});

test.each([null, 6])('with %s seeds, the results do not depend on the number of jobs', async (seeds) => {
  const laws = { ...pair(1.8, { spread: 0.2 }), hopeless: { needs: { dense: NEVER }, secondsPerLength: 1 / 64 } };
  const resultsWith = async (jobs: number) => {
    const { trials, ...findings } = await compared(laws, { seeds }, SCENARIO, jobs);
    return { ...findings, trials: trials.map((trial) => JSON.stringify(trial)).sort() };
  };
  expect(await resultsWith(8)).toEqual(await resultsWith(1));
});

test('the interval of a time includes the gap to the last length that has missed', async () => {
  const { rows } = await compared(pair(3), { seeds: 2, lengths: [500, 1500, 2000] });
  expect(rows[0]!.seconds).toEqual({ mean: 1500, low: 500, high: 1500 });
});

test('a speed-up above the number of peers is explained', async () => {
  const notesAt = async (needed: number) =>
    (await compared({ ...pair(3), swarm: { needs: { dense: needed }, secondsPerLength: 1 / 16 } })).notes.join(' ');
  expect(await notesAt(460)).toMatch(
    /swarm exceeds its number of peers, because it needs fewer steps .*460 against 1,000/,
  );
  expect(await notesAt(1200)).not.toMatch(/exceeds/);
});
