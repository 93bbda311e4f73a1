import type { BatchLosses, LossProbe } from '../../peer/accumulator/guards/loss-probe.ts';
import type { CreateLearner } from '../../peer/learner/learner.ts';
import { partial, topKEntries } from '../../peer/strategies/partial.ts';
import { strategies } from '../../peer/strategies/registry.ts';
import type { PinnedStrategy } from '../../peer/strategies/strategy.ts';
import { runVirtualPeers } from '../../runner/simulator/virtual-swarm.ts';
import { inlineTrainers } from '../../runner/simulator/virtual-trainers.ts';
import { signMagnitudeCodec } from '../../src/codecs/sign-magnitude.ts';
import type { BackendName } from '../../src/config/backends.ts';
import { type Random, seededRandom } from '../../src/support/random.ts';
import { nodeDisk } from '../../src/system/disk.ts';
import { createCompute } from '../../trainer/compute/tensorflow/tensorflow-compute.ts';
import { loadDataset } from '../../trainer/data/load.ts';
import { evaluationSamples } from '../../trainer/data/sampling/evaluation-samples.ts';
import { trainerSetupOf } from '../../trainer/learner/trainer.ts';
import { resolveScenario, type ScenarioDefinition } from '../../trainer/resolver/define-scenario.ts';
import { manifestOf } from '../../trainer/resolver/manifest.ts';
import { shareEvaluations } from '../../trainer/simulator/shared-evaluation.ts';

/** How a malicious peer transforms each value of its honest update. */
export const attacks = {
  'turned round': (value: number) => -value,
  'ten times as long': (value: number) => 10 * value,
  'turned round, ten times as long': (value: number) => -10 * value,
  'ten times as long, random signs': (value: number, random: Random) => (random.uniform() < 0.5 ? -10 : 10) * value,
} as const;
export type Attack = keyof typeof attacks;

export interface PoisonedSwarm {
  readonly peers: number;
  /** The number of malicious peers, which have the highest indices. */
  readonly poisoners: number;
  readonly attack: Attack;
  /** The fraction of the run after which the attack starts. */
  readonly since: number;
  readonly untrusted: boolean;
  readonly topology: 'direct' | 'gossip';
  readonly seed: number;
  readonly samples: number;
  readonly data: NonNullable<ScenarioDefinition['data']>;
  /** Null selects the fastest backend. */
  readonly backend: BackendName | null;
}

export interface PoisonedOutcome {
  /** The median accuracy of the honest peers' shared weights on the whole test set. */
  readonly accuracy: number;
  /** The peers that were expelled by majority vote. */
  readonly expelled: readonly string[];
  /** Whether all honest peers ended with bit-identical shared weights. */
  readonly areEqual: boolean;
}

const BATCH = 32;
const STEP_MS = 10;

const constantLosses = (): BatchLosses => async () => [1, 1, 1, 1];
/** Keeps a malicious peer's own guard from rejecting its updates. */
const BLIND_PROBE: LossProbe = { validation: constantLosses, shard: constantLosses, trials: constantLosses };

/** Simulates a swarm in which some peers send poisoned updates. */
export async function runPoisoned(swarm: PoisonedSwarm, cacheFolder: string): Promise<PoisonedOutcome> {
  const name = 'poisoned';
  const isHonest = (shard: number) => shard < swarm.peers - swarm.poisoners;
  const poison = poisoner(swarm);
  strategies.set(name, { ...partial, encode: (part) => (isHonest(part.shard) ? topKEntries(part) : poison(part)) });
  const manifest = await manifestOf(resolveScenario(definitionOf(swarm, name)), process.cwd());
  const dataset = await loadDataset(manifest.data, swarm.seed, { disk: nodeDisk, cacheFolder });
  const samples = evaluationSamples(dataset, 1, seededRandom(swarm.seed));
  const compute = await createCompute({ topology: manifest.model.topology, backend: swarm.backend });
  try {
    const model = { stepMs: STEP_MS, evaluationMs: 0 };
    const link = { latencyMs: 1 };
    const setup = trainerSetupOf({ compute: shareEvaluations(compute), dataset, samples }, manifest);
    const createLearner: CreateLearner = (weights, shard) =>
      Object.assign(setup.createLearner(weights, shard), isHonest(shard) ? {} : { lossProbe: BLIND_PROBE });
    const trainers = inlineTrainers(() => ({ ...setup, createLearner }));
    const { reports, events } = await runVirtualPeers(trainers, { config: setup.config, link, model });
    const honest = reports.slice(0, swarm.peers - swarm.poisoners);
    const warnings = events.flatMap((event) =>
      event.type === 'warning' && event.code === 'PEER_EXPELLED' ? [event] : [],
    );
    return {
      accuracy: honest.map(({ accuracy }) => accuracy!).sort((a, b) => a - b)[honest.length >> 1]!,
      expelled: [...new Set(warnings.map(({ message }) => /peer-\d+/.exec(message)![0]))].sort(),
      areEqual: new Set(honest.map(({ fingerprint }) => fingerprint)).size === 1,
    };
  } finally {
    compute.dispose();
    strategies.delete(name);
  }
}

function definitionOf(
  { seed, peers, samples, data, untrusted, topology }: PoisonedSwarm,
  strategy: string,
): ScenarioDefinition {
  return {
    name: 'study',
    seed,
    peers,
    model: 'mlp-100',
    data,
    training: { batchSize: BATCH, schedule: 'step' },
    exchange: { strategy, staleness: 1, untrusted, topology } as NonNullable<ScenarioDefinition['exchange']>,
    // Evaluate only at the end.
    evaluation: { everySamples: 2 * samples },
    limits: { samples, seconds: 86_400 },
  };
}

/** Returns an encoder for peers that train honestly but send manipulated updates. */
function poisoner({ attack, since, samples, peers, seed }: PoisonedSwarm): PinnedStrategy['encode'] {
  const random = seededRandom(seed).fork('poison');
  return (part) => {
    const {
      config: { layout, exchange },
      accumulator,
    } = part;
    const update = topKEntries(part);
    if (accumulator.sum.vector.get(accumulator.origin) < (since * samples) / (peers * BATCH * exchange.localSteps))
      return update;
    const { positions, values } = update.delta;
    const hostile = new Float32Array(accumulator.size);
    positions!.forEach((position, i) => {
      hostile[position] = attacks[attack](values[i]! * accumulator.unit, random);
    });
    const context = { layout, range: part.range, unit: accumulator.unit };
    const coded = signMagnitudeCodec.encode(hostile, positions, context);
    // Publishing subtracts the sent update from the residual. Compensate, as if the honest update had been sent.
    positions!.forEach((position, i) => {
      accumulator.residual[position]! += (coded.delta.values[i]! - values[i]!) * accumulator.unit;
    });
    return { code: signMagnitudeCodec.id, ...coded };
  };
}
