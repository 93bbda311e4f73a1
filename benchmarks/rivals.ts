import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readFile, rm, writeFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import type { Benchmark, BenchmarkOptions } from './benchmark.ts';
import { NOT_MEASURED } from './blocks.ts';
import { rivalPlot } from './rival-plot.ts';
import { type Candidate, type Job, rivalRun } from './rival-run.ts';
import { bestOf, endOf, formatRivals, labelOf, type Trial } from './rival-table.ts';

/** Sized for two cores. */
const WORKLOAD = { model: 'EleutherAI/pythia-31m', peers: 2, mbits: 20, batch: 4, steps: 100, seed: 1 };

/** DDP spends nearly all its time on the link, so it gets larger batches. */
const RIVALS: readonly Candidate[] = [
  { system: 'powersgd', settings: { rank: 1 } },
  { system: 'hivemind', settings: { 'target batch': 160, compression: '8-bit' } },
  { system: 'ddp', settings: { batch: 16 } },
  { system: 'powersgd', settings: { rank: 4, batch: 8, 'learning rate': 1e-4 } },
  { system: 'hivemind', settings: { 'target batch': 400, compression: 'float16' } },
];

/** Fine-tunes a model of the Hub with the `Trainer`. Each rival gets the time that the swarm has taken. */
export const rivals: Benchmark = {
  name: 'rivals',
  minutes: 20,
  isOptional: true,
  async run(options) {
    const run = (job: Partial<Job>) =>
      trialOf({ ...WORKLOAD, system: 'alone', settings: {}, seconds: null, core: 0, ...job }, options);
    const [short, long] = await Promise.all([run({}), run({ steps: 2 * WORKLOAD.steps, core: 1 })]);
    const ours = await run({ system: 'murmuration' });
    if (!short || !long || !ours) return NOT_MEASURED;
    const trials = [ours];
    for (const rival of RIVALS) {
      const trial = await run({ ...rival, seconds: endOf(ours).seconds });
      if (trial === null) return NOT_MEASURED;
      trials.push(trial);
    }
    await writeFile('docs/fine-tuning.svg', rivalPlot([short, long, ...bestOf(trials)]));
    return formatRivals(trials, short, long);
  },
};

/** Returns null if the run is not cached and cannot be made. */
async function trialOf(job: Job, { datasets, out, cachedOnly }: BenchmarkOptions): Promise<Trial | null> {
  const digest = createHash('sha256').update(JSON.stringify(job)).digest('hex');
  const stem = resolve(out, `${job.system}-${digest.slice(0, 8)}`);
  if (existsSync(`${stem}.json`)) return JSON.parse(await readFile(`${stem}.json`, 'utf8'));
  if (cachedOnly || datasets.text === undefined) return null;
  console.log(`running ${labelOf(job)}`);
  const events = `${stem}.events.jsonl`;
  await rm(events, { force: true });
  const trial = { ...job, scores: await rivalRun(job, { data: resolve(datasets.text), events }) };
  await writeFile(`${stem}.json`, `${JSON.stringify(trial)}\n`);
  return trial;
}
