import { createHash } from 'node:crypto';
import { mkdir, readFile, rm } from 'node:fs/promises';
import { resolve } from 'node:path';
import { nodeDisk } from '../../src/support/disk.ts';
import type { Benchmark } from './benchmark.ts';
import { NOT_MEASURED } from './blocks.ts';
import { type Candidate, type RivalRun, rivalRun, type Workload } from './rival-run.ts';
import { formatRivals, labelOf, OURS, type Trial } from './rival-table.ts';

/** Sized for two cores. Synchronous training reaches the target after about 150 of the steps. */
const WORKLOAD = { peers: 4, mbits: 10, batch: 64, steps: 400, seconds: 60, target: 0.55 };

/** The configurations of each system, with the most promising first. Ours has only its defaults. */
const CONFIGURATIONS: Readonly<Record<string, readonly Candidate['settings'][]>> = {
  [OURS]: [{}],
  powersgd: [{ rank: 2 }, { rank: 4 }, { rank: 1 }],
  hivemind: [
    { 'target batch': 4096, compression: 'float16' },
    { 'target batch': 8192, compression: '8-bit' },
    { 'target batch': 25_600, compression: 'float16' },
  ],
  ddp: [{ compression: 'float16' }, { compression: 'none' }],
};

export const candidates: readonly Candidate[] = Object.entries(CONFIGURATIONS).flatMap(([system, all]) =>
  all.map((settings) => ({ system, settings })),
);

export const rivals: Benchmark = {
  name: 'rivals',
  minutes: 14,
  isOptional: true,
  async run({ datasets: { cifar }, out, cachedOnly }) {
    const runs = cachedOnly ? 'none' : 'missing';
    return (await compareRivals({ candidates, seed: 1, cifar, out, runs })) ?? NOT_MEASURED;
  },
};

export interface RivalsInit {
  readonly candidates: readonly Candidate[];
  readonly seed: number;
  /** The folder with CIFAR-10's binary batches. */
  readonly cifar: string | undefined;
  /** The folder in which finished runs are cached. */
  readonly out: string;
  /** Whether to make all runs, those that are not cached, or none. */
  readonly runs: 'all' | 'missing' | 'none';
}

/** Trains the same small ResNet with each candidate. Returns the results as Markdown, or null if there are none. */
export async function compareRivals(init: RivalsInit): Promise<string | null> {
  const workload = { ...WORKLOAD, seed: init.seed };
  await mkdir(init.out, { recursive: true });
  const trials: Trial[] = [];
  const missing: string[] = [];
  for (const candidate of init.candidates) {
    const run = await cachedRun(workload, candidate, init);
    if (run === null) missing.push(labelOf(candidate));
    else trials.push({ candidate, run });
  }
  if (trials.length === 0) return null;
  const table = formatRivals(workload, trials);
  return missing.length === 0 ? table : `${table}\n\nNot measured: ${missing.join('; ')}.`;
}

async function cachedRun(
  workload: Workload,
  candidate: Candidate,
  { cifar, out, runs }: RivalsInit,
): Promise<RivalRun | null> {
  const digest = createHash('sha256')
    .update(JSON.stringify([workload, candidate]))
    .digest('hex');
  const stem = resolve(out, `${candidate.system}-${digest.slice(0, 8)}`);
  const kept = runs === 'all' ? null : await readFile(`${stem}.json`, 'utf8').catch(() => null);
  if (kept !== null) return JSON.parse(kept).run;
  if (runs === 'none') return null;
  if (cifar === undefined) throw new Error("pass the folder with CIFAR-10's binary batches as --cifar");
  console.error(`running ${labelOf(candidate)}`);
  const events = `${stem}.events.jsonl`;
  await rm(events, { force: true });
  const run = await rivalRun(workload, candidate, { data: resolve(cifar), events });
  await nodeDisk.replace(`${stem}.json`, Buffer.from(`${JSON.stringify({ workload, candidate, run }, null, 2)}\n`));
  return run;
}
