import type { RoundInput } from '../../../peer/learner/learner-host.ts';
import type { RoundRunner } from '../../../peer/learner/whole/round-runner.ts';
import type { ArrivedFrame } from '../../../peer/replica/replica-host.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { VirtualClock } from '../../../src/support/virtual-clock.ts';
import { createCompute } from '../../../trainer/compute/tensorflow-compute.ts';
import { digitsDataset } from '../../../trainer/data/builtin/digits.ts';
import { evaluationSamples } from '../../../trainer/data/sampling/evaluation-samples.ts';
import { createTrainerRunner } from '../../../trainer/learner/trainer.ts';
import type { Manifest } from '../../../trainer/manifest.ts';
import { testManifest } from '../../support/manifest.ts';

/** Shared by all tests in the process. */
export const compute = await createCompute({ topology: testManifest().model.topology, backend: 'wasm' });
export const dataset = digitsDataset({ seed: 5, train: 600, test: 200 });

export const originOf = (shard: number) => `peer-${shard}/000000000000000${shard}`;
export const clock = new VirtualClock(1_790_000_000_000);

export function trainerOf(
  shard: number,
  exchange: Partial<Manifest['exchange']> = {},
  manifest = testManifest({ exchange }),
  former: { readonly checkpoint: Uint8Array | null; readonly origin: string } = {
    checkpoint: null,
    origin: originOf(shard),
  },
): RoundRunner {
  const samples = evaluationSamples(dataset, manifest.evaluation.samples, seededRandom(1));
  return createTrainerRunner({ compute, dataset, samples, clock }, { manifest, shard, ...former });
}

export const input = (fields: Partial<RoundInput> = {}): RoundInput => ({
  arrived: [],
  members: 1,
  swarmSamples: 0,
  ownSamples: 0,
  delayRounds: 1,
  setting: { localSteps: 2, partitions: 4, density: 0.05 },
  ...fields,
});

/** Runs rounds on one trainer and returns the frames that it published. */
export async function train(trainer: RoundRunner, shard: number, rounds: number): Promise<ArrivedFrame[]> {
  const frames: ArrivedFrame[] = [];
  for (let round = 0; round < rounds; round++) {
    const { frame } = await trainer.round(input());
    if (frame !== null) frames.push({ origin: originOf(shard), bytes: frame.bytes });
  }
  return frames;
}
