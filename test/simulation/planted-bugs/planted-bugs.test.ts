/** @module-tag slow */
import { fileURLToPath } from 'node:url';
import { afterEach, expect, test, vi } from 'vitest';
import { plantedBugs } from './catalogue.ts';

/** A campaign could miss a bug that does not show up within this many seeds. */
const SEEDS = 200;
const root = fileURLToPath(new URL('../../..', import.meta.url));

/** Returns the checkers that fail on the first failing seed, or null if no seed fails. */
async function firstFailure(firstSeed: number): Promise<string | null> {
  const { runCampaign } = await import('../../campaign/campaign.ts');
  const { drawSwarm } = await import('../../campaign/draw-swarm.ts');
  const { syntheticWorkload } = await import('../../campaign/synthetic-workload.ts');
  for (let tried = 0; tried < SEEDS; tried++) {
    const first = 1 + ((firstSeed - 1 + tried) % SEEDS);
    // A swarm of this size takes as long as dozens of others, and none of the bugs needs one.
    if (drawSwarm(first, syntheticWorkload.subject).manifest.peers > 16) continue;
    const found: string[] = [];
    await runCampaign(syntheticWorkload, {
      seeds: { first, count: 1, step: 1 },
      onFailure: ({ violations }) => found.push(...violations.map(({ checker }) => checker)),
      trace: null,
    });
    if (found.length > 0) return found.join(', ');
  }
  return null;
}

afterEach(() => {
  for (const { path } of plantedBugs.flatMap(({ changes }) => changes)) vi.doUnmock(root + path);
  vi.resetModules();
});

test.each(plantedBugs.map((bug, number) => ({ ...bug, number })))('the checkers find $name', async (bug) => {
  for (const { path } of bug.changes) vi.doMock(root + path, () => import(`${root}${path}?planted=${bug.number}`));
  expect(await firstFailure(bug.firstSeed)).toContain(bug.foundBy);
});
