import '../../src/support/polyfill.ts';
import { createHash } from 'node:crypto';
import { mkdir, readFile, rm } from 'node:fs/promises';
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { nodeDisk } from '../../src/support/disk.ts';
import { datasetPath } from './local-datasets.ts';
import { type Candidate, type RivalRun, rivalRun, type Workload } from './rival-run.ts';
import { formatRivals, labelOf, OURS, type Trial } from './rival-table.ts';

/**
 * Trains the same small ResNet with Murmuration and its rivals, and prints a Markdown table. Finished runs in the output
 * folder are reused, unless `--rerun` is given. `--first` tries only the first configuration of each system.
 *
 *     npx tsx test/benchmarks/rivals.ts [--cifar CIFAR] [--out FOLDER] [--seed N] [--first] [--rerun] [SYSTEM...]
 */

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

const { values, positionals } = parseArgs({
  options: {
    cifar: { type: 'string', default: datasetPath('cifar10') },
    out: { type: 'string', default: 'runs/benchmarks/rivals' },
    seed: { type: 'string', default: '1' },
    first: { type: 'boolean', default: false },
    rerun: { type: 'boolean', default: false },
  },
  allowPositionals: true,
});
const known = Object.keys(CONFIGURATIONS);
const systems = positionals.length > 0 ? positionals : known;
if (!systems.every((system) => known.includes(system)) || !/^\d+$/.test(values.seed)) {
  console.error(`expected an integer seed, and systems from ${known.join(', ')}`);
  process.exit(2);
}
const workload: Workload = {
  peers: 4,
  mbits: 10,
  batch: 64,
  steps: 400,
  seconds: 60,
  target: 0.55,
  seed: Number(values.seed),
};

await mkdir(values.out, { recursive: true });
const trials: Trial[] = [];
for (const system of systems) {
  for (const settings of CONFIGURATIONS[system]!.slice(0, values.first ? 1 : undefined)) {
    const candidate = { system, settings };
    trials.push({ candidate, run: await cachedRun(candidate) });
  }
}
console.log(formatRivals(workload, trials));

async function cachedRun(candidate: Candidate): Promise<RivalRun> {
  const digest = createHash('sha256')
    .update(JSON.stringify([workload, candidate]))
    .digest('hex');
  const stem = resolve(values.out, `${candidate.system}-${digest.slice(0, 8)}`);
  const kept = values.rerun ? null : await readFile(`${stem}.json`, 'utf8').catch(() => null);
  console.error(`${labelOf(candidate)}: ${kept === null ? 'running' : 'reused from an earlier run'}`);
  if (kept !== null) return JSON.parse(kept).run;
  const events = `${stem}.events.jsonl`;
  await rm(events, { force: true });
  const run = await rivalRun(workload, candidate, { data: resolve(values.cifar), events });
  await nodeDisk.replace(`${stem}.json`, Buffer.from(`${JSON.stringify({ workload, candidate, run }, null, 2)}\n`));
  return run;
}
