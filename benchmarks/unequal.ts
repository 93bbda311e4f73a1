import { join } from 'node:path';
import { mean } from 'd3-array';
import type { Benchmark, BenchmarkOptions } from './benchmark.ts';
import { markdownTable, NOT_MEASURED } from './blocks.ts';
import { cacheOutput, execCommand, onAllCores, readCachedOutput } from './commands.ts';

const STEPS = 1_500;
/** Steps per second, which four peers on two cores can keep up. */
const SWARMS = [
  { title: '1:1:2:4', speeds: [7, 7, 14, 28], joinAfter: 0 },
  { title: '1:10:10:10', speeds: [1.8, 18, 18, 18], joinAfter: 0 },
  { title: '1:1:1:1, one joins halfway', speeds: [15, 15, 15, 15], joinAfter: 58 },
];
const CLASS_SEEDS = [1, 2, 3];
const CLASS_RUNS = {
  'one peer alone': ['alone'],
  DDP: ['ddp'],
  'speeds 1:1': ['swarm', '--speeds', '25', '25'],
  'speeds 1:4': ['swarm', '--speeds', '10', '40'],
};

/** The Unix times of a peer's first step and of its final model. */
interface PeerResult {
  readonly shard: number;
  readonly loss: number;
  readonly steps: number;
  readonly began: number;
  readonly finished: number;
}

/** Measures PyTorch peers of unequal speed, with mixed shards and with classes split by peer. */
export const unequal: Benchmark = {
  name: 'unequal',
  minutes: 9,
  async run(options) {
    const tables = [await mixedTable(options), await classTable(options)];
    return tables.includes(null) ? NOT_MEASURED : tables.join('\n\n');
  },
};

async function mixedTable(options: BenchmarkOptions): Promise<string | null> {
  const { text } = options.datasets;
  if (text === undefined) return null;
  const referenceOf = (system: string) => join(options.out, `${system}.jsonl`);
  await onAllCores(options.cachedOnly ? [] : ['alone', 'ddp'], (system) =>
    cacheOutput(referenceOf(system), [options.python, 'python/benchmarks/slow_link', 'gpt', text, system]),
  );
  const [alone] = await readCachedOutput<{ loss: number }>(referenceOf('alone'));
  const [ddp] = await readCachedOutput<{ loss: number }>(referenceOf('ddp'));
  if (!alone || !ddp) return null;
  const rows = [['speeds', 'steps of each peer', 'time', 'of the time that the speeds imply', 'loss', 'gain']];
  for (const { title, speeds, joinAfter } of SWARMS) {
    const file = join(options.out, `speeds-${speeds.join('-')}.jsonl`);
    const flags = [`--join-after=${joinAfter}`, '--speeds', ...speeds.map(String)];
    const script = [options.python, 'python/benchmarks/slow_link/unequal.py', text, ...flags];
    if (!options.cachedOnly) await cacheOutput(file, [...execCommand(speeds.length, options.out), ...script]);
    const peers = (await readCachedOutput<PeerResult>(file)).sort((a, b) => a.shard - b.shard);
    if (peers.length === 0) return null;
    const start = Math.min(...peers.map(({ began }) => began));
    const seconds = Math.max(...peers.map(({ finished }) => finished)) - start;
    // A peer contributes its speed from the time at which it has joined.
    const missed = peers.reduce((sum, { began, shard }) => sum + speeds[shard]! * (began - start), 0);
    const implied = (STEPS * speeds.length + missed) / speeds.reduce((sum, speed) => sum + speed);
    const { loss } = peers[0]!;
    const gain = `${Math.round((100 * (alone.loss - loss)) / (alone.loss - ddp.loss))}%`;
    const steps = peers.map((peer) => peer.steps).join(', ');
    rows.push([title, steps, `${seconds.toFixed(0)} s`, (seconds / implied).toFixed(2), loss.toFixed(3), gain]);
  }
  return markdownTable(rows);
}

async function classTable(options: BenchmarkOptions): Promise<string | null> {
  const runs = Object.entries(CLASS_RUNS).flatMap(([title, flags]) =>
    CLASS_SEEDS.map((seed) => ({
      title,
      flags,
      seed,
      file: join(options.out, `classes-${flags.join('-')}-seed${seed}.jsonl`),
    })),
  );
  await onAllCores(options.cachedOnly ? [] : runs, ({ flags, seed, file }) => {
    const script = [options.python, 'python/benchmarks/split_classes.py', ...flags, `--seed=${seed}`];
    return cacheOutput(file, flags[0] === 'swarm' ? [...execCommand(2, options.out), ...script] : script);
  });
  const results = await Promise.all(runs.map(({ file }) => readCachedOutput<{ accuracy: number }>(file)));
  if (results.some(({ length }) => length === 0)) return null;
  const accuracyOf = (title: string) =>
    mean(results.flatMap(([first], index) => (runs[index]!.title === title ? first!.accuracy : [])))!;
  const titles = Object.keys(CLASS_RUNS);
  return markdownTable([
    ['classes split by peer', ...titles],
    ['accuracy', ...titles.map((title) => `${(100 * accuracyOf(title)).toFixed(1)}%`)],
  ]);
}
