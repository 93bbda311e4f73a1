import type { LearnerSetup, LocalRound } from '../../peer/learner/learner.ts';
import { LearnerRunner, type StepsResult } from '../../peer/learner/learner-runner.ts';
import type { WeightChanges } from '../../peer/learner/weight-store.ts';
import type { LowRankFactors } from '../../protocols/variates/messages.ts';
import type { BackendName } from '../../src/config/backends.ts';
import { addScaled, writeFloats } from '../../src/kernels/elementwise.ts';
import { partitionRange } from '../../src/sum/delta.ts';
import { fixedPointUnit } from '../../src/sum/fixed-point.ts';
import { seededRandom } from '../../src/support/random.ts';
import { systemClock } from '../../src/system/system-clock.ts';
import { hasDeviceMemory } from '../../trainer/compute/compute.ts';
import { createCompute } from '../../trainer/compute/tensorflow/tensorflow-compute.ts';
import type { Dataset, Split } from '../../trainer/data/dataset.ts';
import { evaluationSamples } from '../../trainer/data/sampling/evaluation-samples.ts';
import { trainerSetupOf } from '../../trainer/learner/trainer.ts';
import { tensorflowFolder } from '../../trainer/machine/tensorflow-home.ts';
import { type ModelSpec, modelSpecOf } from '../../trainer/models/model-spec.ts';
import { resolveScenario, type ScenarioDefinition } from '../../trainer/resolver/define-scenario.ts';
import { manifestOf } from '../../trainer/resolver/manifest.ts';
import { taskOf } from '../../trainer/tasks/tasks.ts';

const SAMPLES = 64;
const PARTITIONS = 8;
/** A sync brings one entry for this many of a partition's weights. */
const ENTRY_STRIDE = 7;

export interface TrialInit {
  readonly backend: BackendName;
  readonly topology: unknown;
  readonly training: ScenarioDefinition['training'];
  readonly compression?: ScenarioDefinition['compression'];
}

/** Trains a model on noise as a peer of the default exchange does, with a sync of made-up updates around every step. */
export class TrialTraining {
  readonly runner: LearnerRunner;
  readonly start: Float32Array;
  #changes: WeightChanges;
  #steps = 0;

  /** Throws BACKEND_UNAVAILABLE. */
  static async create({ backend, topology, training, compression }: TrialInit): Promise<TrialTraining> {
    const spec = modelSpecOf(topology);
    const dataset = noiseFor(spec);
    const scenario = resolveScenario({
      name: 'trial',
      peers: 1,
      data: { kind: 'digits' },
      training,
      compression,
      limits: { samples: 100_000 },
    });
    const manifest = { ...(await manifestOf(scenario, '.')), model: { name: 'trial', topology: spec.topology } };
    const compute = await createCompute({
      topology,
      task: taskOf({ name: dataset.task }),
      backend,
      tensorflowFolder: tensorflowFolder(),
    });
    return new TrialTraining(
      trainerSetupOf(
        {
          compute,
          dataset,
          samples: evaluationSamples(dataset, 1, seededRandom(1)),
          isOnDevice: hasDeviceMemory(backend),
        },
        manifest,
      ),
    );
  }

  private constructor(setup: LearnerSetup) {
    this.runner = new LearnerRunner(setup, systemClock, 0);
    this.start = new Float32Array(setup.start.length);
    writeFloats(this.start, setup.start, fixedPointUnit(setup.config.exchange.latticeBits));
    this.#changes = { replaced: { offset: 0, values: this.start.slice() }, added: [] };
  }

  async step(
    correction: LowRankFactors | null = null,
    stage: Pick<LocalRound, 'phase' | 'compressionProgress'> = {},
  ): Promise<StepsResult> {
    const partitionOf = (step: number) => partitionRange(step % PARTITIONS, PARTITIONS, this.start.length);
    const synced = partitionOf(this.#steps++);
    const round = {
      steps: 1,
      scale: { weight: 1, peers: 2 },
      swarmSamples: 10_000 + this.#steps,
      phase: { isMixed: false, isDense: false },
      ...stage,
    };
    const result = await this.runner.train({ ...this.#changes, ...round, shared: null, correction, synced });
    const { low, high } = partitionOf(this.#steps + PARTITIONS / 2);
    const positions = new Uint32Array((high - low) / ENTRY_STRIDE);
    for (let k = 0; k < positions.length; k++) positions[k] = low + ENTRY_STRIDE * k;
    const added = [{ positions, values: new Float32Array(positions.length).fill(1e-3) }];
    const values = new Float32Array(result.upload!.values.length);
    addScaled(values, result.upload!.values, 0.99);
    this.#changes = { replaced: { offset: synced.low, values }, added };
    return result;
  }

  /** Returns the distance from the weights of another trial, relative to how far those have moved. It ends both. */
  async errorAgainst(reference: TrialTraining): Promise<number> {
    const [actual, expected] = [
      await this.runner.readAll(this.#changes),
      await reference.runner.readAll(reference.#changes),
    ];
    const squaredDistance = (from: Float32Array) =>
      expected.values.reduce((sum, value, k) => sum + (value - from[k]!) ** 2, 0);
    return Math.sqrt(squaredDistance(actual.values) / squaredDistance(this.start));
  }
}

/** Random inputs and targets for a model. */
export function noiseFor({ inputShape, outputShape }: ModelSpec): Dataset {
  const isText = outputShape.length > 1;
  const classes = outputShape.at(-1)!;
  const size = inputShape.reduce((product, side) => product * side, 1);
  const split: Split = {
    count: SAMPLES,
    labels: isText ? null : Int32Array.from({ length: SAMPLES }, (_, index) => index % classes),
    read(index, into, offset) {
      const random = seededRandom(index);
      for (let i = 0; i < size; i++) into[offset + i] = isText ? random.below(classes) : random.uniform();
    },
    ...(isText && {
      readTargets(index: number, into: Float32Array, offset: number) {
        for (let i = 0; i < size; i++) into[offset + i] = (index + i) % classes;
      },
    }),
  };
  const task = isText ? 'next-token' : 'classification';
  const shapes = { sampleShape: inputShape, targetSize: isText ? size : 1, outputShape };
  return { name: 'noise', task, ...shapes, preparation: null, digest: null, train: split, test: split };
}
