import { seededRandom } from '../../src/support/random.ts';
import { dataCacheFolder } from '../../src/system/cache-folder.ts';
import { nodeDisk } from '../../src/system/disk.ts';
import { runVirtualSwarm } from '../../test/support/trainer-swarm.ts';
import { createCompute } from '../../trainer/compute/tensorflow/tensorflow-compute.ts';
import { loadDataset } from '../../trainer/data/load.ts';
import { evaluationSamples } from '../../trainer/data/sampling/evaluation-samples.ts';
import { resolveScenario, type ScenarioDefinition } from '../../trainer/resolver/define-scenario.ts';
import { manifestOf } from '../../trainer/resolver/manifest.ts';

/**
 * One run of the lookahead study: a 784-100-10 model on MNIST, batch size 32, density 1%, and the learning rate divided
 * by 10 for the last quarter.
 */
export interface Cell {
  readonly peers: number;
  readonly localSteps: number;
  readonly partitions: number;
  /** Rounds between an update's publication and its application elsewhere. */
  readonly delayRounds: number;
  /** The number of local steps per peer. */
  readonly steps: number;
  readonly labelsPerPeer: number | null;
  readonly lookahead: 'auto' | 'recent' | number;
  readonly seed: number;
}

/** Virtual time of one step; only its ratio to the latency matters. */
const STEP_MS = 10;
const BATCH = 32;

/** Simulates a cell and returns the median accuracy of the shared weights on the whole test set. */
export async function accuracyOfCell(cell: Cell, mnistFolder: string): Promise<number> {
  const manifest = await manifestOf(resolveScenario(definitionOf(cell, mnistFolder)), process.cwd());
  const dataset = await loadDataset(manifest.data, cell.seed, { disk: nodeDisk, cacheFolder: dataCacheFolder() });
  const samples = evaluationSamples(dataset, 1, seededRandom(cell.seed));
  const compute = await createCompute({ topology: manifest.model.topology, backend: 'wasm' });
  // An update is applied at the start of the next round after it arrives, which adds half a round on average.
  const latencyRounds = Math.max(0, cell.delayRounds - 1.5);
  const link = { latencyMs: 1 + latencyRounds * cell.localSteps * STEP_MS };
  const model = { stepMs: STEP_MS, evaluationMs: 0 };
  try {
    const { reports } = await runVirtualSwarm({ compute, dataset, samples }, { manifest, link, model });
    const accuracies = reports.map(({ accuracy }) => accuracy!).sort((a, b) => a - b);
    return accuracies[accuracies.length >> 1]!;
  } finally {
    compute.dispose();
  }
}

function definitionOf(cell: Cell, path: string): ScenarioDefinition {
  const { seed, peers, localSteps, partitions, lookahead, labelsPerPeer } = cell;
  const samples = peers * cell.steps * BATCH;
  // A staleness bound of 1 guarantees that every update is applied before the next round starts.
  const staleness = cell.delayRounds === 1 ? 1 : 1_000;
  return {
    name: 'study',
    seed,
    peers,
    model: 'mlp-100',
    data: { kind: 'mnist', path, labelsPerPeer },
    training: { batchSize: BATCH, learningRate: 0.1, momentum: 0.9, schedule: 'step' },
    exchange: {
      strategy: 'partial' as const,
      localSteps,
      partitions,
      density: 0.01,
      warmup: [0.25, 0.06, 0.015],
      lookahead,
      staleness,
    },
    // Evaluate only at the end.
    evaluation: { everySamples: 2 * samples },
    limits: { samples, seconds: 86_400 },
  };
}
