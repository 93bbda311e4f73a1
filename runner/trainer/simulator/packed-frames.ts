import type { ArrivedFrame } from '../../../peer/replica/replica-host.ts';
import { interned, type OriginKey } from '../../../src/sum/origin.ts';

/** Frames packed into one buffer. A large swarm passes tens of thousands of frames per second between threads. */
export interface PackedFrames {
  /** The origins that appear for the first time. Origins are numbered in order of first appearance. */
  readonly origins: readonly OriginKey[];
  /** The origin number and the length of each frame. */
  readonly heads: Uint32Array;
  /** The small frames, concatenated. */
  readonly bytes: Uint8Array;
  /** The large frames, each in its own shared memory. */
  readonly large: readonly Uint8Array[];
}

/** A frame of at least this many bytes counts as large. */
const LARGE = 2 ** 16;

/** Caches the shared copy of a large frame, because the same frame goes to many replicas. */
const sharedCopies = new WeakMap<Uint8Array, Uint8Array>();

export class FramePacker {
  readonly #numbers = new Map<OriginKey, number>();

  pack(frames: readonly ArrivedFrame[]): PackedFrames {
    const origins: OriginKey[] = [];
    const heads = new Uint32Array(2 * frames.length);
    const small = frames.filter((frame) => frame.bytes.length < LARGE);
    const bytes = new Uint8Array(small.reduce((total, frame) => total + frame.bytes.length, 0));
    const large: Uint8Array[] = [];
    let head = 0;
    let at = 0;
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

  #numberOf(origin: OriginKey, newOrigins: OriginKey[]): number {
    const known = this.#numbers.get(origin);
    if (known !== undefined) return known;
    newOrigins.push(origin);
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

/** Unpacks the output of one `FramePacker`, which must arrive complete and in order. */
export class FrameUnpacker {
  readonly #origins: OriginKey[] = [];

  /** The returned frames are views of the packed memory, not copies. */
  unpack({ origins, heads, bytes, large }: PackedFrames): readonly ArrivedFrame[] {
    this.#origins.push(...origins.map(interned));
    const frames: ArrivedFrame[] = [];
    let at = 0;
    let nextLarge = 0;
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
