import { type GivenExchange, resolveExchange } from '../../peer/strategies/exchange-settings.ts';
import { ENTRY_OVERHEAD_BYTES } from '../../src/sum/update-log.ts';
import { type Random, seededRandom } from '../../src/support/random.ts';
import { roundSteps } from '../../trainer/compare/trainer-run.ts';
import { checkManifest, MANIFEST_VERSION, type Manifest } from '../../trainer/manifest.ts';
import { PLAIN_SGD } from '../support/manifest.ts';
import type { TrainerSwarmInit } from '../support/trainer-swarm.ts';
import { drawFaults, upTimeMs } from './random-faults.ts';
import type { Subject } from './workload.ts';

/** Swarm sizes, biased toward small ones: cost is quadratic in the size, and most bugs need only two or three peers. */
const SIZES = [2, 2, 2, 3, 3, 3, 4, 5];
/** One in this many swarms has one of these sizes, and gossips with the default exchange. */
const LARGE_ONE_IN = 25;
const LARGE_SIZES = [17, 18, 20];
/** The rounds per peer during the phase with faults, and during the calm phase after it. */
const FAULTY_ROUNDS = 16;
const CALM_ROUNDS = 8;
/** One in this many swarms has two peers and `QUICK_PACE` times the rounds, so that catch-up has to merge updates. */
const QUICK_ONE_IN = 20;
const QUICK_PACE = 5;
/** The minimum time for all peers to return and catch up before the run ends. */
const LEAST_CALM_MS = 6_000;
/** Update log sizes, in rounds. A log must outlast a snapshot transfer, or no peer could ever catch up. */
const LOG_ROUNDS = [5, 5, 8, 50];
/** A slow link carries `SLOW_UPDATES` updates per second, plus a random amount up to `SLOW_UPDATES_RANGE`. */
const SLOW_UPDATES = 31.25;
const SLOW_UPDATES_RANGE = 312.5;

/** Generates a swarm and its fault schedule deterministically from a seed. */
export function drawSwarm(seed: number, { topology, data, batch, rate, frameBytes }: Subject): TrainerSwarmInit {
  const random = seededRandom(`campaign ${seed}`);
  const isQuick = random.fork('pace').below(QUICK_ONE_IN) === 0;
  const pace = isQuick ? QUICK_PACE : 1;
  const isLarge = !isQuick && random.fork('size').below(LARGE_ONE_IN) === 0;
  const peers = pick(random, isQuick ? [2] : isLarge ? LARGE_SIZES : SIZES);
  const late = random.below(3) === 0 ? 1 : 0;
  const exchange = resolveExchange(isLarge ? { strategy: 'adaptive' } : drawExchange(random));
  const localSteps = roundSteps({ exchange });
  const roundMs = (400 + random.below(600)) / pace;
  const calmMs = pace * FAULTY_ROUNDS * roundMs;
  const quietMs = Math.max(LEAST_CALM_MS, CALM_ROUNDS * roundMs);
  const everyMs = calmMs / (2 + random.below(12));
  const faults = drawFaults(random, { peers, late, calmMs, everyMs });
  // Set the sample limit from the peers' total uptime, so that the run does not finish early.
  const rounds = upTimeMs(faults, peers, calmMs + quietMs) / roundMs;
  const samplesPerRound = batch * localSteps;
  const checked = checkManifest(
    {
      murmuration: MANIFEST_VERSION,
      name: 'campaign',
      seed,
      peers,
      model: { name: 'campaign', topology: { ...topology } },
      start: null,
      data,
      training: {
        batchSize: batch,
        learningRate: rate ?? 2 ** (random.below(8) - exchange.latticeBits),
        momentum: pick(random, [0, 0.5, 0.9]),
        schedule: pick(random, ['constant', 'cosine']),
        clipNorm: null,
        l1: 0,
        ...PLAIN_SGD,
      },
      exchange,
      compression: { enabled: false, density: 1, levels: null },
      evaluation: { everySamples: Math.ceil((samplesPerRound * rounds) / 3), samples: 1 },
      target: { metric: 'accuracy', value: 1, replicaBytes: null },
      // Enough time for a single peer to finish alone, plus a few stall timeouts.
      limits: { samples: samplesPerRound * Math.ceil(rounds), seconds: (2 * (calmMs + quietMs)) / 1000 + 120 },
      backend: null,
    } satisfies Manifest,
    { name: 'the campaign', hint: () => 'correct the generator' },
  );
  // Reuse the same topology object in all swarms, so that it is parsed only once.
  const manifest = { ...checked, model: { ...checked.model, topology } };
  const slowestLink = SLOW_UPDATES * frameBytes;
  const logUpdates = pace * (peers + late) * pick(random, LOG_ROUNDS);
  return {
    manifest,
    link: {
      latencyMs: pick(random, [1, 5, 30, 100]),
      jitterMs: pick(random, [0, 20, 200]),
      overtakingMs: pick(random, [0, 0, 20]),
      ...(random.below(4) === 0 ? { bytesPerSecond: slowestLink + random.below(SLOW_UPDATES_RANGE * frameBytes) } : {}),
    },
    model: { stepMs: roundMs / localSteps, evaluationMs: 5, spread: pick(random, [0, 0.2]) },
    faults,
    checkpointSeconds: (2 + random.below(10)) * (roundMs / 1000),
    logBytes: Math.ceil(logUpdates * (frameBytes + ENTRY_OVERHEAD_BYTES)),
  };
}

function drawExchange(random: Random): GivenExchange {
  const shared = {
    topology: pick(random, ['direct', 'gossip'] as const),
    feeds: 2 + random.below(5),
    lookahead: pick(random, ['auto', 'recent', 1] as const),
    contribution: pick(random, ['mean', 'sum'] as const),
    latticeBits: pick(random, [16, 20, 24]),
    warmup: [],
  };
  if (random.below(8) === 0) return { ...shared, strategy: 'dense' };
  if (random.below(3) === 0) return { ...shared, strategy: 'adaptive' };
  return {
    ...shared,
    strategy: 'partial',
    localSteps: 1 + random.below(3),
    partitions: 1 + random.below(4),
    density: pick(random, [0.05, 0.1, 0.3]),
    staleness: pick(random, [1, 2, 4, 8, 32]),
  };
}

function pick<T>(random: Random, from: readonly T[]): T {
  return from[random.below(from.length)]!;
}
