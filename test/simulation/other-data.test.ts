/** @module-tag slow */

import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { runVirtualPeers } from '../../runner/simulator/virtual-swarm.ts';
import { inlineTrainers } from '../../runner/simulator/virtual-trainers.ts';
import { seededRandom } from '../../src/support/random.ts';
import { digitsDataset } from '../../trainer/data/builtin/digits.ts';
import { evaluationSamples } from '../../trainer/data/sampling/evaluation-samples.ts';
import { swarmConfigOf } from '../../trainer/learner/swarm-config-of.ts';
import { trainerSetupOf } from '../../trainer/learner/trainer.ts';
import { writeDigits } from '../support/digits-folder.ts';
import { openData } from '../support/open-data.ts';
import { fourPeers, prepared, samplesOf } from './small-swarm.ts';

test('peers with different data files refuse each other before they train', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'murmur-other-data-'));
  const { manifest, compute } = await prepared({
    ...fourPeers,
    name: 'other-data',
    peers: 3,
    data: { kind: 'mnist', path: folder },
    limits: { samples: samplesOf(40) },
  });
  try {
    const datasets = await Promise.all(
      [1, 1, 2].map(async (seed, peer) => {
        await writeDigits(join(folder, `${peer}`), digitsDataset({ seed, train: 120, test: 20 }));
        return openData('mnist', join(folder, `${peer}`));
      }),
    );
    const types = new Set<string>();
    const running = runVirtualPeers(
      inlineTrainers((shard) => {
        const dataset = datasets[shard]!;
        const samples = evaluationSamples(dataset, 20, seededRandom(1));
        return trainerSetupOf({ compute, dataset, samples }, manifest);
      }),
      {
        config: swarmConfigOf(manifest),
        link: { latencyMs: 10 },
        model: { stepMs: 5, evaluationMs: 5 },
        onEvent: ({ type }) => types.add(type),
      },
    );
    await expect(running).rejects.toThrow(/^data: shard \d at \S+ has different data/);
    expect(types).not.toContain('started');
  } finally {
    compute.dispose();
    await rm(folder, { recursive: true });
  }
});

test('a peer reports the losses that it finds during training', async () => {
  const { manifest, compute } = await prepared({
    ...fourPeers,
    name: 'late-loss',
    peers: 1,
    limits: { samples: samplesOf(2) },
  });
  const loss = { count: 1, total: 120, unit: 'image', reason: 'that cannot be decoded', files: ['a.png'], hint: '' };
  const dataset = { ...digitsDataset({ seed: 1, train: 120, test: 20 }), lateLosses: () => [loss] };
  const samples = evaluationSamples(dataset, 20, seededRandom(1));
  try {
    const { events } = await runVirtualPeers(
      inlineTrainers(() => trainerSetupOf({ compute, dataset, samples }, manifest)),
      { config: swarmConfigOf(manifest), link: { latencyMs: 10 }, model: { stepMs: 5, evaluationMs: 5 } },
    );
    const message = 'skipped 1 of 120 images that cannot be decoded (a.png)';
    expect(events).toContainEqual(expect.objectContaining({ type: 'warning', code: 'DATA_SKIPPED', message }));
  } finally {
    compute.dispose();
  }
});
