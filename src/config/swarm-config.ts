import * as z from 'zod';
import type { MethodCode } from '../methods/method-code.ts';
import type { TensorLayout } from '../sum/tensor-layout.ts';
import { type Random, seededRandom } from '../support/random.ts';
import { metricNames } from './metrics.ts';
import type { RunDescription } from './run-identity.ts';

/** Maximum number of peers in a run. The direct topology suits about 16 peers, and gossip suits hundreds or more. */
export const MAX_PEERS = 4096;
/** `topology: auto` switches to gossip above this many peers, because direct needs a connection to every peer. */
export const MAX_DIRECT_PEERS = 16;
/** Maximum feeds per peer in gossip. With eight, a swarm of 1,000 peers has a diameter of at most 12 hops. */
export const MAX_FEEDS = 8;
/** Maximum number of steps in a round with a pinned plan. */
export const MAX_LOCAL_STEPS = 10_000;
/** Maximum number of partitions. With more, the smallest model would have empty partitions. */
export const MAX_PARTITIONS = 65_536;
/** Minimum bandwidth budget. Status messages and acknowledgments need this much even if nothing is published. */
export const MIN_BUDGET_BYTES_PER_SECOND = 100;

const fraction = z.number().gt(0).lte(1);
const count = z.number().int().positive().max(1e12);

export const exchangeSchema = z.strictObject({
  /** Name of the strategy that peers use to exchange updates. */
  strategy: z.string().min(1).max(64),
  /** Average upload limit per peer across all protocols, with `adaptive`. Null means the link's capacity. */
  budgetBytesPerSecond: z.number().min(MIN_BUDGET_BYTES_PER_SECOND).max(1e12).nullable(),
  /** H: number of minibatches per round. */
  localSteps: z.number().int().min(1).max(MAX_LOCAL_STEPS),
  /** p: number of slices of the parameter vector. Each round publishes one slice. */
  partitions: z.number().int().min(1).max(MAX_PARTITIONS),
  /** d: fraction of a partition's entries that an update contains. */
  density: fraction,
  /** Densities to use for the first passes over all partitions, one value per pass. */
  warmup: z.array(fraction).max(16),
  /** `auto`, `recent`, or a factor c: gradients are computed at the shared weights plus c times the residual. */
  lookahead: z.union([z.enum(['auto', 'recent']), z.number().min(0).max(MAX_PEERS)]),
  /** How each peer's steps are scaled. See `contributionFactor`. */
  contribution: z.enum(['mean', 'sqrt', 'sum']),
  /** A peer pauses training while a live subscriber is this many of its updates behind. */
  staleness: z.number().int().min(1).max(1_000_000),
  /** With `direct`, every peer subscribes to every other. With `gossip`, a few neighbors relay all updates. */
  topology: z.enum(['auto', 'direct', 'gossip']),
  /** Number of neighbors that a peer subscribes to at a time in gossip. */
  feeds: z.number().int().min(2).max(MAX_FEEDS),
  /** The fixed-point unit is 2^-latticeBits. */
  latticeBits: z.number().int().min(8).max(28),
  /** If true, updates are signed and norm-bounded, and peers that harm the model are expelled. */
  untrusted: z.boolean(),
  /** The values of those parameters that only this strategy has. */
  parameters: z.record(z.string().min(1).max(64), z.number()).optional(),
});

export const evaluationSchema = z.strictObject({
  /** Number of samples that the swarm trains on between two evaluations by a peer. */
  everySamples: count,
  /** Size of the evaluation subset used during training. The final result is confirmed on the whole test set. */
  samples: count,
  /** Replaces `everySamples` with an interval that grows with the run. See `evaluationInterval`. */
  grows: z.literal(true).optional(),
});

export const targetSchema = z
  .strictObject({
    metric: z.enum(metricNames),
    /** Minimum accuracy, or maximum loss or error. With null, the run trains to its limits. */
    value: z.number().min(0).max(1e12).nullable(),
    /** Maximum size of a peer's model file for the target to count as reached. Null means any size. */
    replicaBytes: count.nullable(),
  })
  .refine(({ metric, value }) => metric !== 'accuracy' || value === null || (value > 0 && value <= 1), {
    path: ['value'],
    error: 'a number above 0 and at most 1',
  });

export const limitsSchema = z.strictObject({
  /** The run stops after the swarm has trained on this many samples. Schedules also end at this point. */
  samples: count,
  /** The run stops after this many seconds. Null means no time limit. */
  seconds: z
    .number()
    .gt(0)
    .max(30 * 86_400)
    .nullable(),
});

/** What the engine runs with: a manifest's `exchange`, completed by its strategy. */
export type ExchangeConfig = z.infer<typeof exchangeSchema> & {
  /** Whether the measured link decides the number of partitions, and `partitions` is only a first guess. */
  followsLink: boolean;
};

export const defaultExchange = {
  strategy: 'adaptive',
  budgetBytesPerSecond: null,
  localSteps: 4,
  partitions: 4,
  density: 0.01,
  warmup: [0.25, 0.06, 0.015],
  lookahead: 'auto',
  contribution: 'mean',
  staleness: 32,
  topology: 'auto',
  feeds: 6,
  latticeBits: 24,
  untrusted: false,
  followsLink: false,
} satisfies ExchangeConfig;

/** The configuration of a swarm peer. Models, data and optimizers belong to the learner and are not part of it. */
export interface SwarmConfig {
  readonly seed: number;
  /** Number of peers that the run is planned for. */
  readonly peers: number;
  /** The tensors that are trained and exchanged. */
  readonly layout: TensorLayout;
  /** Number of parameters in the whole model, including frozen tensors. Used only for reporting. */
  readonly totalParameters: number;
  /** Number of samples in one local step. */
  readonly batchSize: number;
  readonly exchange: ExchangeConfig;
  readonly evaluation: z.infer<typeof evaluationSchema>;
  readonly target: z.infer<typeof targetSchema>;
  /** Peers must beat the target by this margin before they stop, because compression lowers the score afterward. */
  readonly targetMargin: number;
  /** Whether any peer saves a compressed model. Each model then has to meet the target, instead of most. */
  readonly compresses?: boolean;
  readonly limits: z.infer<typeof limitsSchema>;
  /** Maximum norm of an update, in fixed-point units. Null if peers trust each other. */
  readonly maxUpdateNorm: number | null;
  /** Whether the update guard rejects only what the shared sum cannot hold. */
  readonly isUnguarded?: boolean;
  /** The code of the run's own methods, if it has any. */
  readonly code?: MethodCode | undefined;
  /** Compared with other peers in the handshake, and stored in checkpoints. */
  readonly manifest: RunDescription;
}

/** Returns whether the run uses the gossip topology rather than direct connections between all peers. */
export function isGossip({
  peers,
  exchange,
}: {
  readonly peers: number;
  readonly exchange: { readonly topology?: string | undefined };
}): boolean {
  return exchange.topology === 'auto' ? peers > MAX_DIRECT_PEERS : exchange.topology === 'gossip';
}

/**
 * Returns the factor by which each of `peers` peers scales its steps. The `mean` of SGD's steps is the step of DDP. Adam
 * divides by the noise of a small batch, which is sqrt(n) times that of DDP's batch, so it needs `sqrt`. Stale steps
 * overshoot, so the exponent of `sqrt` rises from 1/2 to 2/3 in rounds of several steps.
 */
export function contributionFactor(
  contribution: ExchangeConfig['contribution'],
  peers: number,
  localSteps: number,
): number {
  if (contribution !== 'sqrt') return contribution === 'mean' ? 1 / peers : 1;
  return peers ** -(localSteps > 1 ? 2 / 3 : 1 / 2);
}

/** Returns the root random generator of one peer. Callers fork it for each purpose. */
export function peerRandom(seed: number, shard: number): Random {
  return seededRandom(seed).fork('peer').fork(shard);
}
