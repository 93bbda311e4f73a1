import type { EncodedDelta } from '../../../src/codecs/update-codec.ts';
import type { SwarmConfig } from '../../../src/swarm-config.ts';
import type { LeasedDelta } from '../delta-memory.ts';
import type { UpdateGuard } from '../guards/update-guard.ts';
import type { Replica } from '../replica.ts';
import type { RoundTimes } from '../residual-age.ts';
import type { ResidualSelector } from '../residual-selector.ts';

/** The local steps, partitions and density of one round. */
export interface ExchangeSetting {
  /** The number of optimizer steps in the round (H in docs/algorithm.md). */
  readonly localSteps: number;
  /** The number of equal slices of the parameter vector (p). Each round publishes one slice. */
  readonly partitions: number;
  /** The fraction of the slice's entries that is sent (d). */
  readonly density: number;
  /** The size of the update in bits per parameter, or infinity to empty the residual. Omitted in a pinned plan. */
  readonly rate?: number | undefined;
  /** Whether the update is part of a streamed partition. */
  readonly isStreamed?: boolean;
}

/** Chooses what a peer publishes. */
export interface Publisher {
  /**
   * Selects and encodes part of the residual at the end of a round. The caller then moves that part to the shared sum.
   * Throws TRAINING_DIVERGED.
   */
  publication(moment: PublicationMoment): Promise<Publication>;
}

export interface PublisherComponents {
  readonly config: SwarmConfig;
  readonly replica: Replica;
  readonly selector: ResidualSelector;
  /** Checks each update before it is published. */
  readonly guard?: Pick<UpdateGuard, 'check'> | undefined;
  /** This peer's offset in the partition schedule. */
  readonly phase: number;
  /** The time of the checkpoint that the residual was restored from, or null if the residual starts empty. */
  readonly sinceMs: number | null;
  /** Whether to measure the age and the mass of the residual, which takes two more passes over it. Defaults to true. */
  readonly measuresResidual?: boolean;
}

/** The round for which a publication is made. */
export interface PublicationMoment extends RoundTimes {
  readonly round: number;
  /** Defaults to the next one in this peer's `PartitionSchedule`. */
  readonly partition?: number;
  readonly setting: ExchangeSetting;
  /** Contains 0 for each pruned entry, which is never selected. Null if nothing is pruned. */
  readonly mask: Uint8Array | null;
}

/** The part of the residual that one round publishes, quantized and encoded. */
export interface Publication {
  readonly partition: number;
  readonly partitions: number;
  /** The ID of the codec. */
  readonly code: number;
  readonly encoded: EncodedDelta;
  readonly delta: LeasedDelta;
  /** Whether the update omits most of the partition. Momentum masking applies only to such updates. */
  readonly sparse: boolean;
  /** The mean time that the published values waited in the residual. */
  readonly residualMs: number;
  /** The fraction of the partition's residual, by L1 norm, that was not published. */
  readonly residualShare?: number;
}
