import { createHash } from 'node:crypto';
import { uniformInt } from 'pure-rand/distribution/uniformInt';
import { xoroshiro128plusFromState } from 'pure-rand/generator/xoroshiro128plus';

/**
 * A seeded random number generator. `fork('shard')` depends only on the seed and the name, not on earlier draws, so
 * adding a new consumer of randomness does not affect the existing ones.
 */
export interface Random {
  /** Returns an independent generator derived from this one's seed and `name`. */
  fork(name: string | number): Random;
  /** Returns a uniform number in [0, 1). */
  uniform(): number;
  /** Returns a uniform integer in [0, bound). */
  below(bound: number): number;
  /** Returns a sample from the standard normal distribution. */
  normal(): number;
  /** Returns 64 random bits. */
  bits64(): bigint;
  /** Shuffles `items` in place. */
  shuffle<T extends { length: number; [index: number]: number | unknown }>(items: T): T;
}

class SeededRandom implements Random {
  readonly #path: string;
  readonly #generator: ReturnType<typeof xoroshiro128plusFromState>;

  constructor(path: string, position?: readonly number[]) {
    this.#path = path;
    const state = createHash('sha256').update(path).digest();
    this.#generator = xoroshiro128plusFromState(position ?? [0, 4, 8, 12].map((at) => state.readInt32LE(at)));
  }

  get position(): number[] {
    return [...this.#generator.getState()];
  }

  at(position: readonly number[]): Random {
    return new SeededRandom(this.#path, position);
  }

  fork(name: string | number): Random {
    return new SeededRandom(`${this.#path}/${name}`);
  }

  uniform(): number {
    return (this.#generator.next() >>> 0) / 2 ** 32;
  }

  below(bound: number): number {
    return uniformInt(this.#generator, 0, bound - 1);
  }

  normal(): number {
    // Box-Muller transform. Using 1 - uniform() keeps the logarithm finite.
    return Math.sqrt(-2 * Math.log(1 - this.uniform())) * Math.cos(2 * Math.PI * this.uniform());
  }

  bits64(): bigint {
    const high = BigInt(this.#generator.next() >>> 0);
    return (high << 32n) | BigInt(this.#generator.next() >>> 0);
  }

  shuffle<T extends { length: number; [index: number]: number | unknown }>(items: T): T {
    for (let last = items.length - 1; last > 0; last--) {
      const other = this.below(last + 1);
      const held = items[last];
      items[last] = items[other];
      items[other] = held;
    }
    return items;
  }
}

/** Returns the root generator for a seed. Its output is the same on every platform and Node version. */
export function seededRandom(seed: number | bigint | string): Random {
  return new SeededRandom(`murmuration/${seed}`);
}

/** Returns how far a generator of `seededRandom` has advanced, as four integers. */
export function positionOf(random: Random): number[] {
  return (random as SeededRandom).position;
}

/** Returns a generator with the seed of `random` that goes on from a result of `positionOf`. */
export function resumedAt(random: Random, position: readonly number[]): Random {
  return (random as SeededRandom).at(position);
}

/**
 * Hashes two integers to 32 pseudorandom bits with MurmurHash3's finalizer. Cheaper than forking a generator. The
 * `DropoutMask` kernels of the GPU backends compute the same bits.
 */
export function mixedBits(seed: number, index: number): number {
  let bits = Math.imul(seed ^ Math.imul(index + 1, 0x9e3779b1), 0x85ebca6b);
  bits = Math.imul(bits ^ (bits >>> 13), 0xc2b2ae35);
  return (bits ^ (bits >>> 16)) >>> 0;
}
