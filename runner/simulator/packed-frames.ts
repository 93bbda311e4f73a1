import type { ArrivedFrame } from '../../peer/replica/replica-host.ts';
import { interned, type OriginKey } from '../../src/sum/origin.ts';

/** Frames as one piece of memory, for a swarm of hundreds hands its replicas tens of thousands a second. */
export interface PackedFrames {
  /** Origins that no earlier frame was of; they are numbered in the order in which they are told. */
  readonly origins: readonly OriginKey[];
  /** Of each frame the number of its origin and its length. */
  readonly heads: Uint32Array;
  /** All bytes of the small ones. */
  readonly bytes: Uint8Array;
  /** The large ones, each in memory that threads share. */
  readonly large: readonly Uint8Array[];
}

/** Bytes from which on a frame is large. */
const LARGE = 2 ** 16;

/** Of a large frame that goes to many replicas. */
const sharedCopies = new WeakMap<Uint8Array, Uint8Array>();

export class FramePacker {
  readonly #numbers = new Map<OriginKey, number>();

  pack(frames: readonly ArrivedFrame[]): PackedFrames {
    const origins: OriginKey[] = [];
    const heads = new Uint32Array(2 * frames.length);
    const small = frames.filter((frame) => frame.bytes.length < LARGE);
    const bytes = new Uint8Array(small.reduce((total, frame) => total + frame.bytes.length, 0));
    const large: Uint8Array[] = [];
    let [head, at] = [0, 0];
    for (const frame of frames) {
      heads[head++] = this.#numberOf(frame.origin, origins);
      heads[head++] = frame.bytes.length;
      if (frame.bytes.length >= LARGE) large.push(sharedCopyOf(frame.bytes));
      else {
        bytes.set(frame.bytes, at);
        at += frame.bytes.length;
      }
    }
    return { origins, heads, bytes, large };
  }

  #numberOf(origin: OriginKey, told: OriginKey[]): number {
    const known = this.#numbers.get(origin);
    if (known !== undefined) return known;
    told.push(origin);
    this.#numbers.set(origin, this.#numbers.size);
    return this.#numbers.size - 1;
  }
}

function sharedCopyOf(bytes: Uint8Array): Uint8Array {
  const known = sharedCopies.get(bytes);
  if (known !== undefined) return known;
  const copy = new Uint8Array(new SharedArrayBuffer(bytes.length));
  copy.set(bytes);
  sharedCopies.set(bytes, copy);
  return copy;
}

/** Unpacks all that one packer packs, in its order. */
export class FrameUnpacker {
  readonly #origins: OriginKey[] = [];

  /** The frames' bytes are views. */
  unpack({ origins, heads, bytes, large }: PackedFrames): readonly ArrivedFrame[] {
    this.#origins.push(...origins.map(interned));
    const frames: ArrivedFrame[] = [];
    let [at, nextLarge] = [0, 0];
    for (let head = 0; head < heads.length; head += 2) {
      const origin = this.#origins[heads[head]!]!;
      const length = heads[head + 1]!;
      if (length >= LARGE) frames.push({ origin, bytes: large[nextLarge++]! });
      else {
        frames.push({ origin, bytes: bytes.subarray(at, at + length) });
        at += length;
      }
    }
    return frames;
  }
}
