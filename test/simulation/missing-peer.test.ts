import { expect, test } from 'vitest';
import { seededRandom } from '../../src/support/random.ts';
import { chooseBackend } from '../../trainer/compute/backends.ts';
import { createCompute } from '../../trainer/compute/tensorflow/tensorflow-compute.ts';
import { digitsDataset } from '../../trainer/data/builtin/digits.ts';
import { evaluationSamples } from '../../trainer/data/sampling/evaluation-samples.ts';
import { modelSpecOf } from '../../trainer/models/model-spec.ts';
import { pinnedManifest } from '../support/manifest.ts';
import { describeBothExchanges } from './both-exchanges.ts';
import { runAudited } from './law.ts';
import { perceptron } from './small-swarm.ts';

const SAMPLES = 60;
await chooseBackend('wasm');
const digits = digitsDataset({ seed: 1, train: SAMPLES, test: 10 });
const samples = evaluationSamples(digits, 10, seededRandom(1));
const pinned = pinnedManifest({
  peers: 3,
  model: { topology: { ...modelSpecOf(perceptron(4).toJSON(null, false)).topology } },
  training: { batchSize: 4 },
  exchange: { strategy: 'partial' as const, localSteps: 1 },
  evaluation: { everySamples: 2_000, samples: 10 },
  limits: { samples: 4 * SAMPLES, seconds: 600 },
});
const compute = await createCompute({ topology: pinned.model.topology, backend: 'wasm' });

describeBothExchanges(pinned, (manifest) => {
  async function runWithoutLastPeer(labelsPerPeer: number | null) {
    const drawn = new Set<number>();
    const read: typeof digits.train.read = (index, into, offset, draw) => {
      if (draw !== undefined) drawn.add(index);
      digits.train.read(index, into, offset, draw);
    };
    const { reports } = await runAudited(
      { compute, dataset: { ...digits, train: { ...digits.train, read } }, samples },
      {
        manifest: { ...manifest, data: { ...manifest.data, labelsPerPeer } },
        link: { latencyMs: 5 },
        model: { stepMs: 100, evaluationMs: 5 },
        faults: [{ kind: 'crash', peer: 2, atMs: 0 }],
      },
    );
    return { drawn: drawn.size, missing: reports.map(({ missingShards }) => missingShards) };
  }

  test('the peers that are present train on all shared data', async () => {
    expect(await runWithoutLastPeer(null)).toEqual({ drawn: SAMPLES, missing: [undefined, undefined] });
  });

  test('the peers report a site that never trained', async () => {
    const { drawn, missing } = await runWithoutLastPeer(4);
    expect(missing).toEqual([[2], [2]]);
    expect(drawn).toBeLessThan(SAMPLES);
  });
});
