import { sliceContextOf } from '../../../src/codecs/slices.ts';
import type { EncodedDelta } from '../../../src/codecs/update-codec.ts';
import { decodeInSlice } from '../../../src/codecs/update-codecs.ts';
import { deltaNorm, partitionRange, type Range } from '../../../src/sum/delta.ts';
import { requireFinite } from '../../../src/sum/fixed-point.ts';
import type { TensorLayout } from '../../../src/sum/tensor-layout.ts';
import type { LeasedDelta } from '../delta-memory.ts';
import { mass, massWithout, ResidualAge } from '../residual-age.ts';
import { PartitionSchedule } from './partition-schedule.ts';
import type { Publication, PublicationMoment, Publisher, PublisherComponents } from './publisher.ts';

/**
 * Momentum masking helps up to this density. With a dense update it would reset all momentum. See peer/strategies/README.md.
 */
const SPARSE_DENSITY = 0.5;

/** The partition to encode, and its size budget. */
export interface Part {
  readonly range: Range;
  /** The fraction of entries to send. A dense codec may use the equivalent number of bytes instead. */
  readonly density: number;
  /** See `ExchangeSetting`. */
  readonly rate?: number | undefined;
  readonly isStreamed?: boolean | undefined;
  /** Contains 0 for each pruned entry, which is never sent. Null if nothing is pruned. */
  readonly mask: Uint8Array | null;
}

export interface CodedPart {
  /** The ID of the codec. */
  readonly code: number;
  readonly encoded: EncodedDelta;
  readonly delta: LeasedDelta;
}

/** Selects and encodes values from one partition of the residual. */
export type PartEncoder = (part: Part) => Promise<CodedPart>;

/**
 * Publishes from one partition of the residual in each round. Peers cycle through the partitions at different offsets,
 * so that the swarm as a whole updates every partition in every round.
 */
export class PartitionPublisher implements Publisher {
  readonly #components: PublisherComponents;
  readonly #coder: PartEncoder;
  readonly #schedule: PartitionSchedule;
  readonly #age: ResidualAge;

  constructor(components: PublisherComponents, coder: PartEncoder) {
    this.#components = components;
    this.#coder = coder;
    this.#schedule = new PartitionSchedule(components.phase);
    this.#age = new ResidualAge(components.config.exchange.partitions, components.sinceMs);
  }

  async publication(moment: PublicationMoment): Promise<Publication> {
    const { config, replica, guard, measuresResidual = true } = this.#components;
    const { layout, maxUpdateNorm } = config;
    const { round, setting, mask } = moment;
    const { partitions, density, rate, isStreamed } = setting;
    const partition = moment.partition ?? this.#schedule.next(round, partitions);
    const range = partitionRange(partition, partitions, layout.size);
    const whole = { partition, partitions, ...(await this.#coder({ range, density, rate, isStreamed, mask })) };
    const coded = clipUpdate(maxUpdateNorm, whole, { layout, unit: replica.unit });
    const before = measuresResidual ? mass(replica.residual, range.low, range.high, mask) : 0;
    const { delta } = coded;
    requireFinite(before);
    await guard?.check(delta, partitions);
    const publication = { ...coded, sparse: delta.positions !== null && density <= SPARSE_DENSITY, residualMs: 0 };
    if (!measuresResidual) return publication;
    // A sparse update uses one magnitude per tensor, so subtracting its L1 norm only approximates what remains.
    const after =
      delta.positions === null
        ? massWithout(replica.residual.subarray(delta.offset), delta.values, replica.unit)
        : Math.max(0, before - replica.unit * delta.values.reduce((sum, value) => sum + Math.abs(value), 0));
    this.#age.repartition(partitions);
    const residualMs = this.#age.publish(partition, before, after, moment);
    return { ...publication, residualMs, residualShare: before > 0 ? after / before : 0 };
  }
}

/** Scales an update down if its L2 norm exceeds `maxNorm`. The part that is clipped stays in the residual. */
export function clipUpdate<T extends Pick<Publication, 'partition' | 'partitions' | 'code' | 'encoded' | 'delta'>>(
  maxNorm: number | null,
  publication: T,
  { layout, unit }: { readonly layout: TensorLayout; readonly unit: number },
): T {
  if (maxNorm === null) return publication;
  const norm = deltaNorm(publication.delta);
  if (norm <= maxNorm) return publication;
  const { partition, partitions, code } = publication;
  const magnitudes = publication.encoded.magnitudes.map((each) => Math.max(1, Math.floor((each * maxNorm) / norm)));
  const encoded = { ...publication.encoded, magnitudes };
  const range = partitionRange(partition, partitions, layout.size);
  return { ...publication, encoded, delta: decodeInSlice(code, encoded, sliceContextOf(layout, range, unit)) };
}
