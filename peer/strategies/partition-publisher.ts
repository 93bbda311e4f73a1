import type { EncodedDelta } from '../../src/codecs/update-code.ts';
import { type Delta, partitionRange, type Range } from '../../src/sum/delta.ts';
import { requireFinite } from '../../src/sum/fixed-point.ts';
import { PartitionSchedule } from '../replica/partition-schedule.ts';
import type { Publication, PublicationMoment, Publisher, PublisherComponents } from '../replica/publisher.ts';
import { ResidualAge } from '../replica/residual-age.ts';
import { within } from '../replica/update-bound.ts';

/** Up to this density factor masking helps; masking what a dense publication sends resets all momentum (docs/algorithm.md, Lookahead). */
const SPARSE_DENSITY = 0.5;

/** What is to be told of a partition. */
export interface Part {
  readonly range: Range;
  /** Share of its entries that may be sent, or as many bytes as they would take. */
  readonly density: number;
  /** Entries with 0 are pruned and stay; null where nothing is. */
  readonly mask: Uint8Array | null;
}

export interface CodedPart {
  /** Number of the update code. */
  readonly code: number;
  readonly encoded: EncodedDelta;
  readonly delta: Delta;
}

/** Chooses what is told of a partition of `residual`, and codes it. */
export type PartCoder = (part: Part) => Promise<CodedPart>;

/**
 * Each round publishes something of one partition of `residual`. The partitions take turns, each peer in a phase of its own, so
 * that in any round every partition is in flight from somebody.
 */
export class PartitionPublisher implements Publisher {
  readonly #components: PublisherComponents;
  readonly #coder: PartCoder;
  readonly #schedule: PartitionSchedule;
  readonly #age: ResidualAge;

  constructor(components: PublisherComponents, coder: PartCoder) {
    this.#components = components;
    this.#coder = coder;
    this.#schedule = new PartitionSchedule(components.phase);
    this.#age = new ResidualAge(components.config.exchange.partitions, components.sinceMs);
  }

  async publication({ round, setting, beganMs, nowMs, mask }: PublicationMoment): Promise<Publication> {
    const { config, replica, entries, guard } = this.#components;
    const { layout, maxUpdateNorm } = config;
    const { partitions, density } = setting;
    const partition = this.#schedule.next(round, partitions);
    const range = partitionRange(partition, partitions, layout.size);
    const whole = { partition, partitions, ...(await this.#coder({ range, density, mask })) };
    const coded = within(maxUpdateNorm, whole, { layout, unit: replica.unit });
    const before = await entries.mass(range, mask);
    const { delta } = coded;
    requireFinite(before);
    await guard?.check(delta, partitions);
    // One magnitude stands for all of a tensor, so what leaves is close to the sum of the magnitudes sent.
    const after =
      delta.positions === null
        ? await entries.massBehind(range, delta)
        : Math.max(0, before - replica.unit * delta.values.reduce((sum, value) => sum + Math.abs(value), 0));
    this.#age.repartition(partitions);
    const residualMs = this.#age.publish(partition, before, after, { beganMs, nowMs });
    return {
      ...coded,
      sparse: delta.positions !== null && density <= SPARSE_DENSITY,
      residualMs,
      residualShare: before > 0 ? after / before : 0,
    };
  }
}
