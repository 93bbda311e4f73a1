import type { Delta } from '../../src/sum/delta.ts';
import type { OriginKey } from '../../src/sum/origin.ts';
import type { TensorLayout } from '../../src/sum/tensor-layout.ts';
import type { LogEntry } from '../../src/sum/update-log.ts';
import { decodeFrame, decodeUpdate, type Frame } from './frame.ts';

/** A frame read whole, and what it adds to the shared sum. */
export interface ReadUpdate {
  readonly frame: Frame;
  readonly delta: Delta;
  /** For the log. Its bytes are as a reader wants them kept: equal to those given, and perhaps others'. */
  readonly entry: LogEntry;
}

/** Reads frames of one model, every byte checked. */
export interface UpdateReader {
  /**
   * Throws MESSAGE_INVALID.
   * @param nowMs the receiver's clock
   */
  read(origin: OriginKey, bytes: Uint8Array, nowMs: number): ReadUpdate;
}

/** A frame is copied out of a message so many times its size: in a log it would hold on to all of it. */
const LARGEST_SURROUNDINGS = 2;

/** Reads every frame anew. */
export class FrameReader implements UpdateReader {
  readonly #layout: TensorLayout;
  readonly #unit: number;

  constructor(layout: TensorLayout, unit: number) {
    this.#layout = layout;
    this.#unit = unit;
  }

  read(origin: OriginKey, message: Uint8Array, nowMs: number): ReadUpdate {
    const isSmallPart = LARGEST_SURROUNDINGS * message.length < message.buffer.byteLength;
    const bytes = isSmallPart ? new Uint8Array(message) : message;
    const frame = decodeFrame(bytes, { layout: this.#layout, nowMs });
    const { from, to } = frame;
    return { frame, delta: decodeUpdate(frame, this.#layout, this.#unit), entry: { origin, from, to, bytes } };
  }
}
