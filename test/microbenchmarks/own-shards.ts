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
 * What it costs that no sample leaves its peer: four peers with two labels each, beside the same samples dealt out to them. Real
 * peers, two minutes a seed on two cores.
 *
 *     npm run study:own-shards [-- --seeds 3]
 */
const { values } = parseArgs({ options: { seeds: { type: 'string', default: '3' } } });
const murmur = fileURLToPath(new URL('../../dist/bin/murmur.js', import.meta.url));
/** Never reached: both train on as many samples. */
const own = { ...ownShards, 'target.value': 1 };
const { 'data.testPath': shared, ...rest } = own;
const dealt = { ...rest, 'data.shards': 'split', 'data.path': shared };

for (let seed = 1; seed <= Number(values.seeds); seed++) {
  const folder = await mkdtemp(join(tmpdir(), 'murmur-own-shards-'));
  try {
    await writeOwnShards(folder, seed);
    const [unlike, alike] = [await accuracy(folder, seed, own), await accuracy(folder, seed, dealt)];
    console.log(`seed ${seed}: ${percent(unlike)} with two labels each, ${percent(alike)} dealt out`);
  } finally {
    await rm(folder, { recursive: true });
  }
}

/** Of the median peer, once all samples are used up. */
async function accuracy(folder: string, seed: number, sets: Parameters<typeof setFlags>[0]): Promise<number> {
  const args = [murmur, 'run', 'quickstart', '--json', '--seed', `${seed}`, '--set', 'control=null', ...setFlags(sets)];
  const output = await new Promise<string>((resolve, reject) => {
    // It ends with 3, for the target is not reached.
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
