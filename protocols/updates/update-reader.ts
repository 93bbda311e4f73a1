import type { Delta } from '../../src/sum/delta.ts';
import type { OriginKey } from '../../src/sum/origin.ts';
import type { TensorLayout } from '../../src/sum/tensor-layout.ts';
import type { LogEntry } from '../../src/sum/update-log.ts';
import { decodeFrame, decodeUpdate, type Frame } from './frame.ts';

/** A decoded frame and the delta that it adds to the shared sum. */
export interface DecodedUpdate {
  readonly frame: Frame;
  readonly delta: Delta;
  /** The entry for the update log. Its bytes equal the input, but may be a copy or be shared with other peers. */
  readonly entry: LogEntry;
}

/** Decodes and fully validates the frames of one model. */
export interface UpdateReader {
  /**
   * Decodes a frame. Throws MESSAGE_INVALID.
   *
   * @param nowMs the current time by the receiver's clock
   */
  read(origin: OriginKey, bytes: Uint8Array, nowMs: number): DecodedUpdate;
}

/** A frame is copied if its buffer is over this many times its size, so the log does not keep the buffer alive. */
const MAX_BUFFER_RATIO = 2;

/** The basic reader, which decodes every frame without caching. */
export class FrameReader implements UpdateReader {
  readonly #layout: TensorLayout;
  readonly #unit: number;

  constructor(layout: TensorLayout, unit: number) {
    this.#layout = layout;
    this.#unit = unit;
  }

  /** @param decoded The frame's delta, if it has been decoded already. */
  read(origin: OriginKey, message: Uint8Array, nowMs: number, decoded?: Delta): DecodedUpdate {
    const isSmallPart = MAX_BUFFER_RATIO * message.length < message.buffer.byteLength;
    const bytes = isSmallPart ? new Uint8Array(message) : message;
    const frame = decodeFrame(bytes, { layout: this.#layout, nowMs });
    const { from, to } = frame;
    const delta = decoded ?? decodeUpdate(frame, this.#layout, this.#unit);
    return { frame, delta, entry: { origin, from, to, bytes } };
  }
}
