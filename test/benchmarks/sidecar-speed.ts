import { existsSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { ArrivedFrame } from '../../peer/replica/replica-host.ts';
import { allowHeadroom, tuneGarbageCollection } from '../../runner/sidecar/garbage-collection.ts';
import { startSidecarPool } from '../../runner/sidecar/sidecar-pool.ts';
import { type Benchmark, DETAILS_PAGE } from './benchmark.ts';
import { markdownTable, NOT_MEASURED } from './blocks.ts';
import { readCachedOutput } from './commands.ts';
import { ReplayedSidecar } from './sidecar-replay.ts';

const PARAMETERS = 48e6;
/** Each thread compiles its code in these passes, which are not timed. */
const WARM_UP_PASSES = 20;
const TIMED_PASSES = 9;
/** The lowest rate to which slow coding reduces a pass of twelve steps, and the highest of all. */
const CASES = [
  { rate: 0.17, senders: 1, threads: 0 },
  { rate: 0.17, senders: 1, threads: 1 },
  { rate: 0.17, senders: 1, threads: 2 },
  { rate: 0.17, senders: 7, threads: 0 },
  { rate: 1.25, senders: 1, threads: 0 },
  { rate: 1.25, senders: 1, threads: 2 },
];

type Result = (typeof CASES)[number] & { readonly perSecond: number };

/** Measures how many parameters a sidecar streams per second, with recorded updates of other peers. */
export const sidecarSpeed: Benchmark = {
  name: 'sidecar-speed',
  page: DETAILS_PAGE,
  minutes: 9,
  async run({ out, cachedOnly }) {
    const file = join(out, 'replays.jsonl');
    if (!cachedOnly && !existsSync(file)) {
      tuneGarbageCollection();
      allowHeadroom(PARAMETERS);
      const lines: string[] = [];
      for (const each of CASES) lines.push(JSON.stringify(await replay(each)));
      await writeFile(file, lines.join('\n'));
    }
    const results = await readCachedOutput<Result>(file);
    if (results.length === 0) return NOT_MEASURED;
    return markdownTable([
      ['bits per entry', 'senders', 'worker threads', 'parameters per second', 'relative to the first row'],
      ...results.map(({ rate, senders, threads, perSecond }) => [
        ...[rate, senders, threads].map(String),
        `${Math.round(perSecond / 1e6)} M`,
        (perSecond / results[0]!.perSecond).toFixed(2),
      ]),
    ]);
  },
};

/** Times the median pass. */
async function replay(setup: (typeof CASES)[number]): Promise<Result> {
  const { rate, senders, threads } = setup;
  const recorded: ArrivedFrame[][][][] = Array.from({ length: WARM_UP_PASSES + TIMED_PASSES }, () => []);
  for (let index = 0; index < senders; index++) {
    const sender = new ReplayedSidecar(`sender${index}`, PARAMETERS);
    for (const pass of recorded) pass.push(await sender.pass(rate));
  }
  const pool = await startSidecarPool(PARAMETERS, { MURMUR_THREADS: String(threads) });
  const sidecar = new ReplayedSidecar('receiver', PARAMETERS, pool);
  for (const pass of recorded.splice(0, WARM_UP_PASSES)) await sidecar.pass(rate, pass);
  const times: number[] = [];
  for (const pass of recorded) {
    const startMs = performance.now();
    await sidecar.pass(rate, pass);
    times.push(performance.now() - startMs);
  }
  return { ...setup, perSecond: (1000 * PARAMETERS) / times.sort((a, b) => a - b)[TIMED_PASSES >> 1]! };
}
