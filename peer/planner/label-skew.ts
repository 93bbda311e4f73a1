/** A shard with at least this much label skew, or this much conflict, is treated as non-IID. */
export const SKEWED_LABELS = 0.25;
