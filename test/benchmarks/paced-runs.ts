import { join } from 'node:path';
import type { BenchmarkOptions } from './benchmark.ts';
import { cacheOutput, execCommand, onAllCores, readCachedOutput } from './commands.ts';

const SCRIPT = 'python/benchmarks/slow_link';
/** A step may take this long for each peer, so that a swarm on two cores can keep its pace. */
const SECONDS_PER_PEER = 0.025;

/** The flags of one run of the script, which trains the GPT. Without `bits`, a swarm has no budget. */
export interface Run {
  readonly system: 'swarm' | 'alone' | 'ddp';
  readonly rate: number;
  readonly bits?: number | undefined;
  readonly seed: number;
  /** Defaults to four peers and 1,500 steps. */
  readonly peers?: number;
  readonly steps?: number;
}

export interface RunResult {
  readonly loss: number;
  /** The most bits per parameter and step that a peer of the swarm has sent. */
  readonly bits: number;
}

/** Makes the runs that are not cached. A swarm is paced by the wall clock, so nothing runs beside it. */
export async function measure(runs: readonly Run[], options: BenchmarkOptions): Promise<void> {
  if (options.cachedOnly) return;
  const distinct = [...new Map(runs.map((run) => [fileOf(run, options), run])).values()];
  const references = distinct.filter(({ system }) => system !== 'swarm');
  await onAllCores(references, (run) => measureOne(run, options));
  for (const run of distinct) if (run.system === 'swarm') await measureOne(run, options);
}

/** Returns null if the run is not cached. */
export async function resultOf(run: Run, options: BenchmarkOptions): Promise<RunResult | null> {
  const peers = await readCachedOutput<Partial<RunResult>>(fileOf(run, options));
  return peers.length === 0 ? null : { loss: peers[0]!.loss!, bits: Math.max(...peers.map(({ bits = 0 }) => bits)) };
}

async function measureOne(run: Run, options: BenchmarkOptions): Promise<void> {
  const { system, rate, bits, seed, peers = 4, steps } = run;
  const { text } = options.datasets;
  if (text === undefined) return;
  const values = { rate, bits, seed, peers, steps, 'step-seconds': peers * SECONDS_PER_PEER };
  const flags = Object.entries(values).flatMap(([name, value]) => (value === undefined ? [] : `--${name}=${value}`));
  const script = [options.python, SCRIPT, 'gpt', text, system, ...flags];
  await cacheOutput(
    fileOf(run, options),
    system === 'swarm' ? [...execCommand(peers, options.out), ...script] : script,
  );
}

function fileOf({ system, rate, bits, seed }: Run, { out }: BenchmarkOptions): string {
  const parts = [system, rate, bits, `seed${seed}`];
  return join(out, `${parts.filter((part) => part !== undefined).join('-')}.jsonl`);
}
