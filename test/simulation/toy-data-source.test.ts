import { layers, sequential } from '@tensorflow/tfjs-layers';
import { expect, test } from 'vitest';
import { seededRandom } from '../../src/support/random.ts';
import { nodeDisk } from '../../src/system/disk.ts';
import { type DataSourceName, dataSources } from '../../trainer/data/data-sources.ts';
import { loadDataset } from '../../trainer/data/load.ts';
import { evaluationSamples } from '../../trainer/data/sampling/evaluation-samples.ts';
import { stripes } from '../support/stripes.ts';
import { runVirtualSwarm } from '../support/trainer-swarm.ts';
import { prepared } from './small-swarm.ts';

test('a toy data source is one file and one line', async () => {
  dataSources.set(stripes.name, stripes);
  const { manifest, compute } = await prepared({
    name: 'stripes',
    peers: 2,
    model: () => sequential({ layers: [layers.dense({ inputShape: [64], units: 4 })] }),
    data: { kind: stripes.name as DataSourceName },
    exchange: { strategy: 'partial' as const, localSteps: 2, partitions: 1, density: 0.2 },
    target: { value: 0.95 },
    limits: { samples: 40_000 },
  });
  const dataset = await loadDataset(manifest.data, manifest.seed, { disk: nodeDisk, cacheFolder: '' });
  const samples = evaluationSamples(dataset, 100, seededRandom(1));
  const link = { latencyMs: 10 };
  try {
    const swarm = { compute, dataset, samples };
    const { events } = await runVirtualSwarm(swarm, { manifest, link, model: { stepMs: 5, evaluationMs: 5 } });
    expect(events.filter(({ type }) => type === 'converged').length).toBe(2);
  } finally {
    compute.dispose();
  }
});
