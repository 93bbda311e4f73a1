import { decodeFrame, type Frame } from '../../protocols/updates/frame.ts';
import type { DecodedUpdate, FrameReader, UpdateReader } from '../../protocols/updates/update-reader.ts';
import type { Delta } from '../../src/sum/delta.ts';
import type { OriginKey } from '../../src/sum/origin.ts';
import type { TensorLayout } from '../../src/sum/tensor-layout.ts';
import { isFailure } from '../../src/support/errors.ts';

/** Decoded updates are kept up to this fraction of the model's entries, and at least this many updates. */
const KEPT_SHARE = 1 / 32;
const MIN_KEPT_UPDATES = 4;

/** Keeps decoded updates between their validation in the inbox and their application, so that each is decoded once. */
export class DecodedUpdates implements UpdateReader {
  readonly #layout: TensorLayout;
  readonly #reader: Pick<FrameReader, 'read'>;
  readonly #decode: ((frame: Frame) => Promise<Delta>) | null;
  readonly #prepared = new WeakMap<Uint8Array, Delta>();
  readonly #kept = new Map<Uint8Array, DecodedUpdate>();
  #entries = 0;

  /** @param decode Decodes on another thread. */
  constructor(
    layout: TensorLayout,
    reader: Pick<FrameReader, 'read'>,
    decode: ((frame: Frame) => Promise<Delta>) | null,
  ) {
    this.#layout = layout;
    this.#reader = reader;
    this.#decode = decode;
  }

  /** Decodes a frame on another thread, for the `read` that follows. That also reports whether it is invalid. */
  async prepare(bytes: Uint8Array): Promise<void> {
    try {
      const frame = decodeFrame(bytes, { layout: this.#layout, nowMs: 0 });
      // A view would be sent with its whole buffer.
      const payload = new Uint8Array(frame.payload);
      this.#prepared.set(bytes, await this.#decode!({ ...frame, payload, signature: null }));
    } catch (error) {
      if (!isFailure(error, 'MESSAGE_INVALID')) throw error;
    }
  }

  read(origin: OriginKey, bytes: Uint8Array, nowMs: number): DecodedUpdate {
    const update = this.#reader.read(origin, bytes, nowMs, this.#prepared.get(bytes));
    this.#prepared.delete(bytes);
    this.#forget(update.entry.bytes);
    this.#kept.set(update.entry.bytes, update);
    this.#entries += update.delta.values.length;
    while (this.#kept.size > MIN_KEPT_UPDATES && this.#entries > KEPT_SHARE * this.#layout.size)
      this.#forget(this.#kept.keys().next().value!);
    return update;
  }

  /** Like `read`, for a frame that is about to be applied. */
  take(origin: OriginKey, bytes: Uint8Array, nowMs: number): DecodedUpdate {
    return this.#forget(bytes) ?? this.#reader.read(origin, bytes, nowMs);
  }

  #forget(bytes: Uint8Array): DecodedUpdate | undefined {
    const update = this.#kept.get(bytes);
    this.#kept.delete(bytes);
    this.#entries -= update?.delta.values.length ?? 0;
    return update;
  }
}
