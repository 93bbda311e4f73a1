import '../../src/support/polyfill.ts';
import { execFile } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import type { Summary } from '../../runner/summary/summary.ts';
import { ownShards, setFlags, writeOwnShards } from '../support/own-shards.ts';

/**
 * Measures the cost of non-IID data: four real peers with two labels each, against the same samples split evenly. Takes
 * two minutes per seed on two cores.
 *
 * Usage: npm run study:own-shards [-- --seeds 3]
 */
const { values } = parseArgs({ options: { seeds: { type: 'string', default: '3' } } });
const murmur = fileURLToPath(new URL('../../dist/bin/murmur.js', import.meta.url));
/** An unreachable target makes both runs train on the same number of samples. */
const own = { ...ownShards, 'target.value': 1 };
const { 'data.testPath': shared, ...rest } = own;
const iid = { ...rest, 'data.shards': 'split', 'data.path': shared };

for (let seed = 1; seed <= Number(values.seeds); seed++) {
  const folder = await mkdtemp(join(tmpdir(), 'murmur-own-shards-'));
  try {
    await writeOwnShards(folder, seed);
    const skewed = await accuracy(folder, seed, own);
    const even = await accuracy(folder, seed, iid);
    console.log(`seed ${seed}: ${percent(skewed)} with two labels each, ${percent(even)} split evenly`);
  } finally {
    await rm(folder, { recursive: true });
  }
}

/** The median final accuracy of a run. */
async function accuracy(folder: string, seed: number, sets: Parameters<typeof setFlags>[0]): Promise<number> {
  const args = [murmur, 'run', 'quickstart', '--json', '--seed', `${seed}`, '--set', 'control=null', ...setFlags(sets)];
  const output = await new Promise<string>((resolve, reject) => {
    // Exit status 3 is expected, because the target is not reached.
    execFile(process.execPath, args, { cwd: folder }, (error, stdout, stderr) =>
      error === null || error.code === 3 ? resolve(stdout) : reject(new Error(stderr)),
    );
  });
  const summary: Summary = JSON.parse(output.trimEnd().split('\n').at(-1)!);
  if (!summary.fingerprintsEqual) throw new Error('the replicas differ');
  return summary.finalScore!.median!;
}

function percent(share: number): string {
  return `${(100 * share).toFixed(1)} %`;
}
