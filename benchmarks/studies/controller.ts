import { parseArgs } from 'node:util';
import { runCell, type StudyExchange, secondsToTarget, settledSeconds } from './controller-cell.ts';

/**
 * Compares the default exchange with a grid of fixed settings at three link speeds, by virtual time to a target accuracy.
 * Also measures how quickly it settles after a tenfold change in uplink speed. The whole grid runs on the first
 * seed; its best four settings and the default run on all seeds. With three seeds instead of twelve, the results vary by
 * about 10%.
 *
 * Usage: npm run study:controller -- [--seeds N] [--uplink MBITS]
 */
const TARGET = 0.88;
const FINALISTS = 4;
const LIMIT_SECONDS = 25;
/** Uplink speeds: effectively unlimited, just enough for the heaviest setting, and two thirds of that setting. */
const NETWORKS_MBITS = [100, 0.5, 0.05];
const CHANGES_MBITS = [
  [0.5, 0.05],
  [0.05, 0.5],
] as const;
const CHANGE_SECONDS = 20;

const { values } = parseArgs({ options: { seeds: { type: 'string', default: '12' }, uplink: { type: 'string' } } });
const seeds = Array.from({ length: Number(values.seeds) }, (_, index) => index + 1);
const networks = values.uplink === undefined ? NETWORKS_MBITS : [Number(values.uplink)];
const grid = [1, 4, 16].flatMap((localSteps) =>
  [1, 4, 16].flatMap((partitions) =>
    [0.01, 0.04].map((density) => ({ strategy: 'partial' as const, localSteps, partitions, density, warmup: [] })),
  ),
);

interface Contestant {
  readonly label: string;
  readonly exchange: StudyExchange;
  /** The time to target of each run. */
  readonly seconds: readonly number[];
}

const mean = (all: readonly number[]) => all.reduce((sum, each) => sum + each, 0) / all.length;
const byTime = (one: Contestant, other: Contestant) => mean(one.seconds) - mean(other.seconds);

/** Runs a setting on the seeds that it has not been run on yet. */
async function run(mbits: number, former: Contestant, upTo: readonly number[]): Promise<Contestant> {
  const seconds = [...former.seconds];
  for (const seed of upTo.slice(seconds.length)) {
    // The votes that stop a run are noisier than the mean accuracy, so aim slightly above the target.
    const until = { target: TARGET + 0.015, seconds: LIMIT_SECONDS };
    const events = await runCell({ mbits, exchange: former.exchange, seed, ...until });
    seconds.push(secondsToTarget(events, TARGET) ?? LIMIT_SECONDS);
  }
  console.error(`${mbits} Mbit/s, ${former.label}: ${seconds.map((each) => each.toFixed(1)).join(', ')}`);
  return { ...former, seconds };
}

console.log('| uplink | best fixed: H, p, d | seconds | adaptive | adaptive / best | worst fixed |');
console.log('| --- | --- | --- | --- | --- | --- |');
for (const mbits of networks) {
  const first: Contestant[] = [];
  for (const exchange of grid) {
    const label = `${exchange.localSteps}, ${exchange.partitions}, ${100 * exchange.density} %`;
    first.push(await run(mbits, { label, exchange, seconds: [] }, seeds.slice(0, 1)));
  }
  first.sort(byTime);
  const finalists: Contestant[] = [];
  for (const contestant of first.slice(0, FINALISTS)) finalists.push(await run(mbits, contestant, seeds));
  const best = finalists.sort(byTime)[0]!;
  const adaptive = await run(mbits, { label: 'adaptive', exchange: {}, seconds: [] }, seeds);
  const fixed = mean(best.seconds);
  const ours = mean(adaptive.seconds);
  const worst = mean(first.at(-1)!.seconds);
  const cells = [`${mbits} Mbit/s`, best.label, fixed.toFixed(2), ours.toFixed(2), (ours / fixed).toFixed(2)];
  console.log(`| ${cells.join(' | ')} | ${worst >= LIMIT_SECONDS ? `over ${LIMIT_SECONDS}` : worst.toFixed(1)} |`);
}

console.log(`\n| uplink after ${CHANGE_SECONDS} s | settled after |\n| --- | --- |`);
for (const [mbits, later] of CHANGES_MBITS) {
  const relink = { atSeconds: CHANGE_SECONDS, mbits: later };
  const events = await runCell({ mbits, exchange: {}, seed: 1, target: 1, seconds: 60, relink });
  console.log(`| ${mbits} to ${later} Mbit/s | ${settledSeconds(events, CHANGE_SECONDS).toFixed(1)} s |`);
}
