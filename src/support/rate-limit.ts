/** The parameters of a token bucket: the sustained rate and the maximum burst size. */
export interface Rate {
  readonly perSecond: number;
  readonly burst: number;
}

/** Maximum number of buckets, equal to the maximum number of peers. An evicted name restarts with a full bucket. */
export const MAX_RATE_BUCKETS = 4096;

/** A token bucket, measured in whole milliseconds if possible, because V8 stores small integers without boxing. */
interface Bucket {
  /** Accumulated credit. Each request costs `1000 / perSecond` milliseconds. */
  savedMs: number;
  /** Time of the last request, relative to the limiter's first request. */
  atMs: number;
  /** Sequence number of the last request, for LRU eviction. */
  used: number;
}

/** A rate limiter with one token bucket per name, so that one abusive sender cannot starve the others. */
export class RateLimit {
  readonly #rate: Rate;
  readonly #buckets = new Map<string, Bucket>();
  #uses = 0;
  #startMs: number | null = null;

  constructor(rate: Rate) {
    this.#rate = rate;
  }

  /** Records a request by `name` and returns whether it is within the rate limit. */
  allows(name: string, nowMs: number): boolean {
    const intervalMs = 1000 / this.#rate.perSecond;
    const capacityMs = this.#rate.burst * intervalMs;
    this.#startMs ??= nowMs;
    const atMs = Math.round(nowMs - this.#startMs);
    const bucket = this.#buckets.get(name) ?? this.#add(name, { savedMs: capacityMs, atMs, used: 0 });
    bucket.savedMs = Math.min(capacityMs, bucket.savedMs + Math.max(0, atMs - bucket.atMs));
    bucket.atMs = atMs;
    bucket.used = ++this.#uses;
    if (bucket.savedMs < intervalMs) return false;
    bucket.savedMs -= intervalMs;
    return true;
  }

  /** Adds a bucket, evicting the least recently used one if needed. Eviction is rare, so a linear scan is fine. */
  #add(name: string, bucket: Bucket): Bucket {
    if (this.#buckets.size === MAX_RATE_BUCKETS) {
      let oldest: readonly [string, Bucket] | undefined;
      for (const entry of this.#buckets) if (oldest === undefined || entry[1].used < oldest[1].used) oldest = entry;
      this.#buckets.delete(oldest![0]);
    }
    this.#buckets.set(name, bucket);
    return bucket;
  }
}
