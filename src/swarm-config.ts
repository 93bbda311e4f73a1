import * as z from 'zod';
import type { RunDescription } from './run-identity.ts';
import type { TensorLayout } from './sum/tensor-layout.ts';
import { type Random, seededRandom } from './support/random.ts';
import { metricNames } from './tasks/metrics.ts';

/** The most peers a run may expect; the direct topology is meant for about 16, gossip for hundreds and more. */
export const MAX_PEERS = 4096;
/** `topology: auto` is direct for so many planned peers: more would each hold a connection and a feed to every other one. */
const MAX_DIRECT_PEERS = 16;
/** Feeds of a peer in gossip: with eight, everybody is within a dozen hops in a swarm of a thousand. */
export const MAX_FEEDS = 8;
/** The most slices of the parameter vector: beyond it a partition of the smallest model would be empty. */
export const MAX_PARTITIONS = 65_536;
/** Statuses and words of what was taken go out whatever is published: no smaller budget can be kept. */
export const MIN_BUDGET_BYTES_PER_SECOND = 100;

const share = z.number().gt(0).lte(1);
const count = z.number().int().positive().max(1e12);

export const exchangeSchema = z.strictObject({
  /** How peers exchange what they learn. */
  strategy: z.string().min(1).max(64),
  /** `auto` starts from the setting below and follows what is measured; there is no warm-up then. */
  control: z.enum(['fixed', 'auto']),
  /** What each peer may send on average, all protocols together, where `control` is `auto`; null: what its link carries. */
  budgetBytesPerSecond: z.number().min(MIN_BUDGET_BYTES_PER_SECOND).max(1e12).nullable(),
  /** H: minibatches between two publications. */
  localSteps: z.number().int().min(1).max(10_000),
  /** p: slices of the parameter vector, of which each round publishes one. */
  partitions: z.number().int().min(1).max(MAX_PARTITIONS),
  /** d: share of a partition's entries that a publication carries. */
  density: share,
  /** Densities of the first sweeps over all partitions, one after the other. */
  warmup: z.array(share).max(16),
  /** `auto`, `recent`, or the factor c on what is pending. */
  lookahead: z.union([z.enum(['auto', 'recent']), z.number().min(0).max(MAX_PEERS)]),
  /** `mean` multiplies steps by 1/n of the contributing peers, `sum` does not. */
  contribution: z.enum(['mean', 'sum']),
  /** A peer computes no further while a live subscriber has this many of its updates still to apply. */
  staleness: z.number().int().min(1).max(1_000_000),
  /** Who takes updates from whom: all from all, or each from a few that pass everybody's on; see protocols/updates. */
  topology: z.enum(['auto', 'direct', 'gossip']),
  /** Neighbors that a peer takes updates from in gossip, at a time. */
  feeds: z.number().int().min(2).max(MAX_FEEDS),
  /** The unit of fixed point is 2^-latticeBits. */
  latticeBits: z.number().int().min(8).max(28),
  /** Whether peers may be hostile: then each update is bounded and signed, and who does harm is expelled. Left out, all are trusted. */
  untrusted: z.boolean().optional(),
});

export const evaluationSchema = z.strictObject({
  /** Swarm samples between two evaluations of a peer. */
  everySamples: count,
  /** Held-out samples that stand in for the test set while running; the whole set confirms. */
  samples: count,
});

export const targetSchema = z
  .strictObject({
    metric: z.enum(metricNames),
    /** An accuracy from above, a loss or an error from below; 1 and 0 have a run go on to its limits. */
    value: z.number().min(0).max(1e12),
    /** What a peer's replica may take in its file at that moment; null where its size does not matter. */
    replicaBytes: count.nullable(),
  })
  .refine(({ metric, value }) => metric !== 'accuracy' || (value > 0 && value <= 1), {
    path: ['value'],
    error: 'a number above 0 and at most 1',
  });

export const limitsSchema = z.strictObject({
  /** Samples of the whole swarm after which the run ends; also the horizon of the schedules. */
  samples: count,
  /** Seconds after which it ends in any case. */
  seconds: z
    .number()
    .gt(0)
    .max(30 * 86_400),
});

export type ExchangeConfig = z.infer<typeof exchangeSchema>;

export const defaultExchange = {
  strategy: 'partial' as const,
  control: 'fixed',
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
} satisfies ExchangeConfig;

/** Everything a swarm peer knows about its run. Models, data and optimizers are the learner's business. */
export interface SwarmConfig {
  readonly seed: number;
  /** Number of peers that the run is planned for. */
  readonly peers: number;
  /** The tensors that are trained and exchanged. */
  readonly layout: TensorLayout;
  /** Size of the whole model, including frozen tensors. Only reported. */
  readonly totalParameters: number;
  /** Samples in one local step. */
  readonly batchSize: number;
  readonly exchange: ExchangeConfig;
  readonly evaluation: z.infer<typeof evaluationSchema>;
  readonly target: z.infer<typeof targetSchema>;
  /** Peers stop only this far beyond the target, to allow for what compressing the model loses afterward. */
  readonly targetMargin: number;
  readonly limits: z.infer<typeof limitsSchema>;
  /** Bound on an update's norm, in fixed-point units. Null if peers trust each other. */
  readonly maxUpdateNorm: number | null;
  /** Compared with other peers in the handshake, and stored in checkpoints. */
  readonly manifest: RunDescription;
}

/** Whether a run's peers take updates from a few neighbors each, rather than from everybody. */
export function isGossip({ peers, exchange }: Pick<SwarmConfig, 'peers' | 'exchange'>): boolean {
  return exchange.topology === 'auto' ? peers > MAX_DIRECT_PEERS : exchange.topology === 'gossip';
}

/** The root of one peer's random streams. Callers fork it. */
export function peerRandom(seed: number, shard: number): Random {
  return seededRandom(seed).fork('peer').fork(shard);
}
