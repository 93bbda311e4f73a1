import { decodeFrame } from '../../protocols/updates/frame.ts';
import type { DecodedUpdate, FrameReader, UpdateReader } from '../../protocols/updates/update-reader.ts';
import { narrowed, type SliceContext, sliceContextOf } from '../../src/codecs/slices.ts';
import type { EncodedDelta } from '../../src/codecs/update-codec.ts';
import { decodeInSlice, updateCodecById } from '../../src/codecs/update-codecs.ts';
import type { Job, JobPool } from '../../src/kernels/job-pool.ts';
import { type Delta, partitionRange } from '../../src/sum/delta.ts';
import type { OriginKey } from '../../src/sum/origin.ts';
import type { TensorLayout } from '../../src/sum/tensor-layout.ts';
import { isFailure } from '../../src/support/errors.ts';
import type { DeltaMemory, LeasedDelta } from './delta-memory.ts';

/** Decoded updates are kept up to this fraction of the model's entries, and at least this many updates. */
const KEPT_SHARE = 1 / 32;
const MIN_KEPT_UPDATES = 4;

export const decodeJob: Job<{ code: number; encoded: EncodedDelta; context: SliceContext }, Delta> = {
  name: 'decode',
  run: ({ code, encoded, context }) => decodeInSlice(code, encoded, context),
};

export interface LeasedUpdate extends DecodedUpdate {
  readonly delta: LeasedDelta;
}

export interface DecodedUpdatesComponents {
  readonly reader: Pick<FrameReader, 'read'>;
  readonly pool: JobPool;
  /** Null to decode each frame when it is read, into new memory. */
  readonly memory: DeltaMemory | null;
}

/** Keeps decoded updates between their validation in the inbox and their application, so that each is decoded once. */
export class DecodedUpdates implements UpdateReader {
  readonly #layout: TensorLayout;
  readonly #unit: number;
  readonly #components: DecodedUpdatesComponents;
  readonly #prepared = new WeakMap<Uint8Array, LeasedDelta>();
  readonly #kept = new Map<Uint8Array, LeasedUpdate>();
  #entries = 0;

  constructor(components: DecodedUpdatesComponents, layout: TensorLayout, unit: number) {
    this.#components = components;
    this.#layout = layout;
    this.#unit = unit;
  }

  /** Decodes a frame on the pool, for the `read` or `take` that follows. That also reports whether it is invalid. */
  async prepare(bytes: Uint8Array): Promise<void> {
    const { pool, memory } = this.#components;
    if (memory === null || this.#kept.has(bytes)) return;
    const layout = this.#layout;
    try {
      const { code, magnitudes, payload, partition, partitions } = decodeFrame(bytes, { layout, nowMs: 0 });
      const range = partitionRange(partition, partitions, layout.size);
      const lease = memory.lease(updateCodecById(code).decodedWords?.(payload, range) ?? 0);
      const context = { ...narrowed(sliceContextOf(layout, range, this.#unit)), into: lease?.words };
      this.#prepared.set(bytes, {
        ...(await pool.call(decodeJob, { code, encoded: { magnitudes, payload }, context })),
        lease,
      });
    } catch (error) {
      if (!isFailure(error, 'MESSAGE_INVALID')) throw error;
    }
  }

  /** The delta is valid only until the next call. */
  read(origin: OriginKey, bytes: Uint8Array, nowMs: number): DecodedUpdate {
    const update = this.#decode(origin, bytes, nowMs);
    this.#forget(update.entry.bytes)?.delta.lease?.release();
    this.#kept.set(update.entry.bytes, update);
    this.#entries += update.delta.values.length;
    while (this.#kept.size > MIN_KEPT_UPDATES && this.#entries > KEPT_SHARE * this.#layout.size)
      this.#forget(this.#kept.keys().next().value!)?.delta.lease?.release();
    return update;
  }

  /** Like `read`, for a frame that is about to be applied. The caller releases its delta. */
  take(origin: OriginKey, bytes: Uint8Array, nowMs: number): LeasedUpdate {
    return this.#forget(bytes) ?? this.#decode(origin, bytes, nowMs);
  }

  #decode(origin: OriginKey, bytes: Uint8Array, nowMs: number): LeasedUpdate {
    const prepared = this.#prepared.get(bytes);
    this.#prepared.delete(bytes);
    return this.#components.reader.read(origin, bytes, nowMs, prepared);
  }

  #forget(bytes: Uint8Array): LeasedUpdate | undefined {
    const update = this.#kept.get(bytes);
    this.#kept.delete(bytes);
    this.#entries -= update?.delta.values.length ?? 0;
    return update;
  }
}
