import { existsSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { allowHeadroom, tuneGarbageCollection } from '../loop/process/garbage-collection.ts';
import { startSidecarPool } from '../loop/process/sidecar-pool.ts';
import type { ArrivedFrame } from '../peer/accumulator/update-frames.ts';
import type { Benchmark } from './benchmark.ts';
import { markdownTable, NOT_MEASURED } from './blocks.ts';
import { readCachedOutput } from './commands.ts';
import { median } from './micro/report.ts';
import { ReplayedSidecar } from './sidecar-replay.ts';

const PARAMETERS = 48e6;
/** Each thread compiles its code in these passes, which are not timed. */
const WARM_UP_PASSES = 20;
const TIMED_PASSES = 21;
/** The lowest rate to which slow coding reduces a pass of twelve steps, and the highest of all. */
const CASES = [
  { rate: 0.17, senders: 1, pools: [0, 1, 2] },
  { rate: 1.25, senders: 1, pools: [0, 2] },
  { rate: 0.17, senders: 7, pools: [0, 2] },
];

type Result = Readonly<Record<'rate' | 'senders' | 'threads' | 'perSecond' | 'speedUp', number>>;

/** Measures how many parameters a sidecar streams per second, with recorded updates of other peers. */
export const sidecarSpeed: Benchmark = {
  name: 'sidecar-speed',
  minutes: 13,
  async run({ out, cachedOnly }) {
    const file = join(out, 'replays.jsonl');
    if (!cachedOnly && !existsSync(file)) {
      tuneGarbageCollection();
      allowHeadroom(PARAMETERS);
      const lines: string[] = [];
      for (const each of CASES) for (const result of await replay(each)) lines.push(JSON.stringify(result));
      await writeFile(file, lines.join('\n'));
    }
    const results = await readCachedOutput<Result>(file);
    if (results.length === 0) return NOT_MEASURED;
    return markdownTable([
      ['bits per entry', 'senders', 'worker threads', 'parameters per second', 'speed-up'],
      ...results.map(({ rate, senders, threads, perSecond, speedUp }) => [
        ...[rate, senders, threads].map(String),
        `${Math.round(perSecond / 1e6)} M`,
        speedUp.toFixed(2),
      ]),
    ]);
  },
};

/** The pools take turns at each pass, so that a change in the machine's speed affects all alike. */
async function replay({ rate, senders, pools }: (typeof CASES)[number]): Promise<Result[]> {
  const recorded: ArrivedFrame[][][][] = Array.from({ length: WARM_UP_PASSES + TIMED_PASSES }, () => []);
  for (let index = 0; index < senders; index++) {
    const sender = new ReplayedSidecar(`sender${index}`, PARAMETERS);
    for (const pass of recorded) pass.push(await sender.pass(rate));
  }
  const runs: { threads: number; sidecar: ReplayedSidecar; times: number[] }[] = [];
  for (const threads of pools) {
    const pool = await startSidecarPool(PARAMETERS, { MURMUR_THREADS: String(threads) });
    runs.push({ threads, sidecar: new ReplayedSidecar('receiver', PARAMETERS, pool), times: [] });
  }
  for (const [index, pass] of recorded.entries()) {
    for (const { sidecar, times } of runs) {
      const startMs = performance.now();
      await sidecar.pass(rate, pass);
      if (index >= WARM_UP_PASSES) times.push(performance.now() - startMs);
    }
  }
  return runs.map(({ threads, times }) => ({
    rate,
    senders,
    threads,
    perSecond: (1000 * PARAMETERS) / median(times),
    speedUp: median(times.map((ms, pass) => runs[0]!.times[pass]! / ms)),
  }));
}
