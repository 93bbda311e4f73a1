import { deadZoneCodec } from '../../../src/codecs/dead-zone.ts';
import { encodeWithDeadZone } from '../../../src/codecs/dead-zone-encoder.ts';
import { denseInt32Codec } from '../../../src/codecs/dense.ts';
import {
  type CodedUpdate,
  encodeAtRate,
  encodeDensely,
  MAX_SPARSE_RATE,
  MIN_DENSE_RATE,
} from '../../../src/codecs/rate-encoder.ts';
import { inModel, narrowed, type SliceContext, sliceContextOf } from '../../../src/codecs/slices.ts';
import type { CodecContext } from '../../../src/codecs/update-codec.ts';
import type { SwarmConfig } from '../../../src/config/swarm-config.ts';
import type { Job, JobPool } from '../../../src/kernels/job-pool.ts';
import { type Delta, partitionRange, type Range } from '../../../src/sum/delta.ts';
import type { Random } from '../../../src/support/random.ts';
import type { Clock } from '../../../src/system/clock.ts';
import type { AccumulatorHost } from '../accumulator-host.ts';
import type { ResidualAge } from '../residual-age.ts';
import { type CodedDelta, clipUpdate, type EncodedUpdate, type UpdatePart } from '../update-frames.ts';
import { ResidualSelector } from './residual-selector.ts';
import { isClipped, requireRoom } from './weight-range.ts';

export const encodeJob: Job<{ residual: Float32Array; rate: number; context: CodecContext }, CodedUpdate> = {
  name: 'encode',
  run: ({ residual, rate, context }) =>
    (rate < MIN_DENSE_RATE ? encodeWithDeadZone : encodeDensely)(residual, rate, context),
};

export interface UpdateEncoderComponents {
  readonly host: Pick<AccumulatorHost, 'accumulator' | 'memory'>;
  readonly pool: JobPool;
  readonly clock: Clock;
  /** Seeds top-k sampling. */
  readonly random: Random;
  /** Throws TRAINING_DIVERGED if an update must not be published. */
  readonly guard?: (delta: Delta, isMerge: boolean) => Promise<void> | void;
  /**
   * If set, the encoder also measures the residual's age and size for each update. Measuring reads the residual two
   * more times.
   */
  readonly age?: ResidualAge;
}

export interface Encoding {
  /** The bits per entry, or infinity to empty the residual. */
  readonly rate: number;
  /** Whether a sparse update uses the dead-zone quantizer, instead of top-k with signs. */
  readonly isStreamed: boolean;
  /** Whether the update repeats what was published during a network split. */
  readonly isMerge?: boolean;
}

/** Selects and quantizes the updates of the default exchange. It leaves the residual unchanged. */
export class UpdateEncoder {
  readonly #components: UpdateEncoderComponents;
  readonly #config: SwarmConfig;
  readonly #selector: ResidualSelector;

  constructor(components: UpdateEncoderComponents, config: SwarmConfig) {
    this.#components = components;
    this.#config = config;
    this.#selector = new ResidualSelector(components.host.accumulator, components.random, config.exchange);
  }

  /**
   * Encodes a part of the residual as an update. If `encoding` is null, the update is empty, and only announces the
   * sample count. May throw TRAINING_DIVERGED.
   */
  async encode(part: UpdatePart, encoding: Encoding | null): Promise<EncodedUpdate & { readonly isClipped: boolean }> {
    const { host, clock, guard, age } = this.#components;
    const { accumulator } = host;
    const { layout } = this.#config;
    const nowMs = clock.nowMs();
    const range = partitionRange(part.partition, part.partitions, layout.size);
    const update = { ...part, ...clipUpdate(await this.#quantize(range, encoding), range, this.#config) };
    await guard?.(update.delta, encoding?.isMerge ?? false);
    const measures = age?.measure(accumulator, update, { beganMs: nowMs, nowMs }) ?? { residualMs: 0 };
    const isLarge = isClipped(update.delta);
    const { carries } = accumulator.sum;
    if (carries !== null && (isLarge || carries.size > 0)) requireRoom(accumulator, layout, range);
    return { ...update, ...measures, isClipped: isLarge };
  }

  async #quantize(range: Range, encoding: Encoding | null): Promise<CodedDelta> {
    const { host, pool } = this.#components;
    const { residual, unit } = host.accumulator;
    const slice = sliceContextOf(this.#config.layout, range, unit);
    if (encoding !== null && this.#runsOnPool(encoding)) {
      // Lease one word per parameter for the output. That is enough for a sparse update with up to half of the entries.
      // For a denser update, the encoder allocates separate memory.
      const lease = host.memory?.lease(range.high - range.low);
      const context = { ...narrowed(slice), into: lease?.words };
      const job = { residual: residual.subarray(context.base, range.high), rate: encoding.rate, context };
      const coded = await pool.call(encodeJob, job);
      return { ...coded, delta: { ...inModel(coded.delta, context), lease } };
    }
    const coded = this.#quantizeHere(residual.subarray(slice.base), encoding?.rate ?? null, slice);
    return { ...coded, delta: inModel(coded.delta, slice) };
  }

  #runsOnPool({ rate, isStreamed }: Encoding): boolean {
    return this.#config.maxUpdateNorm === null && (rate >= MIN_DENSE_RATE ? Number.isFinite(rate) : isStreamed);
  }

  #quantizeHere(residual: Float32Array, rate: number | null, slice: SliceContext): CodedUpdate {
    if (rate === null) return { code: deadZoneCodec.id, ...deadZoneCodec.encode(residual, new Uint32Array(0), slice) };
    // If peers are untrusted, cap the rate so that the codec is top-k with signs. Only that codec's updates can be
    // scaled down to the norm limit.
    const usable = this.#config.maxUpdateNorm === null ? rate : Math.min(rate, MAX_SPARSE_RATE);
    if (usable === Number.POSITIVE_INFINITY)
      return { code: denseInt32Codec.id, ...denseInt32Codec.encode(residual, null, slice) };
    return encodeAtRate(residual, usable, slice, (part, wanted) => this.#selector.topK(part, wanted, null, slice.base));
  }
}
