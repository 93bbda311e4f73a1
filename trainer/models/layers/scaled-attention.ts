/** Scaled dot-product attention from basic operations, for backends without a kernel for it. */

import type { Tensor } from '@tensorflow/tfjs-core';
import type { DecodingStep, LayerCall } from './layer.ts';

type Core = LayerCall['core'];
type Three = [Tensor, Tensor, Tensor];

export type AttentionSettings = {
  readonly places: number;
  readonly heads: number;
  readonly causal: boolean;
};

export type CachedAttentionSettings = {
  readonly heads: number;
  /** The number of last positions whose outputs are needed. */
  readonly queries: number;
};

/** A backend registers this kernel to write to a cache in place. */
export const CACHED_ATTENTION = 'CachedAttention';

/** Added to masked attention scores. Far below any real score, but safe from float32 overflow. */
const MASKED_SCORE = -1e9;

/** Each backend's latest mask, so that it is uploaded once. */
const causalMasks = new WeakMap<object, Tensor>();

/**
 * Each row of `qkv` holds a query, a key and a value. Returns the heads concatenated. The backward pass recomputes the
 * scores, so that only one layer's are in memory at a time.
 */
export function scaledAttention(core: Core, qkv: Tensor, settings: AttentionSettings): Tensor {
  const { matMul, mul, sub, sum, tidy } = core;
  const scale = 1 / Math.sqrt(qkv.shape[1]! / 3 / settings.heads);
  const probabilitiesOf = (queries: Tensor, keys: Tensor) =>
    tidy(() => {
      const scores = matMul(queries, keys, false, true);
      return core.softmax(settings.causal ? core.add(scores, causalMask(core, settings.places)) : scores);
    });
  const gradFunc = (dy: Tensor, saved: Tensor[]) => {
    const [queries, keys, values, mixed] = saved as [...Three, Tensor];
    const [dMixed] = splitHeads(core, dy, 1, settings) as [Tensor];
    // This equals the mean of a row's gradients under its probabilities (Dao et al., "FlashAttention", 2022, B.4).
    const expected = sum(mul(dMixed, mixed), 2, true);
    const probabilities = probabilitiesOf(queries, keys);
    const dValues = matMul(probabilities, dMixed, true);
    const dScores = mul(
      tidy(() => sub(matMul(dMixed, values, false, true), expected)),
      probabilities,
    );
    return joinHeads(core, [mul(matMul(dScores, keys), scale), matMul(dScores, queries, true), dValues], settings);
  };
  return core.customGrad((...given) => {
    const [rows, save] = given as unknown as [Tensor, (kept: Tensor[]) => void];
    const [unscaled, keys, values] = splitHeads(core, rows, 3, settings) as Three;
    const queries = mul(unscaled, scale);
    const mixed = matMul(probabilitiesOf(queries, keys), values);
    const value = joinHeads(core, [mixed], settings);
    // Nothing would free the saved tensors if an operation failed after this.
    save([queries, keys, values, mixed]);
    return { value, gradFunc };
  })(qkv);
}

/** Appends the rows of one sequence to the cache, and returns the causal attention of the last ones. It has no gradient. */
export function cachedAttention(
  core: Core,
  qkv: Tensor,
  { positions, start, context, cache }: DecodingStep,
  settings: CachedAttentionSettings,
): Tensor {
  if (core.getKernel(CACHED_ATTENTION, core.getBackend())) {
    cache.rows ??= core.keep(core.zeros([context, qkv.shape[1]!]));
    return core.engine().runKernel(CACHED_ATTENTION, { x: qkv, cache: cache.rows, positions }, settings) as Tensor;
  }
  const rows = start === 0 ? core.clone(qkv) : core.concat([core.slice(cache.rows!, 0, start), qkv]);
  cache.rows?.dispose();
  cache.rows = core.keep(rows);
  const { heads, queries: count } = settings;
  const places = rows.shape[0]!;
  const [all, keys, values] = splitHeads(core, rows, 3, { places, heads, causal: true }) as Three;
  const queries = core.mul(core.slice(all, [0, places - count]), 1 / Math.sqrt(all.shape[2]!));
  const mask = core.slice(causalMask(core, context), [places - count, 0], [count, places]);
  const probabilities = core.softmax(core.add(core.matMul(queries, keys, false, true), mask));
  return joinHeads(core, [core.matMul(probabilities, values)], { places: count, heads, causal: true });
}

/** Turns rows that hold `count` vectors into as many tensors of the shape [samples * heads, places, depth]. */
function splitHeads(core: Core, rows: Tensor, count: number, { places, heads }: AttentionSettings): Tensor[] {
  const depth = rows.shape[1]! / count / heads;
  const apart = core.transpose(core.reshape(rows, [-1, places, count, heads, depth]), [2, 0, 3, 1, 4]);
  const stacked = core.reshape(apart, [-1, places, depth]);
  return count === 1 ? [stacked] : core.split(stacked, count);
}

/** The inverse of `splitHeads`. */
function joinHeads(core: Core, parts: Tensor[], { places, heads }: AttentionSettings): Tensor {
  const depth = parts[0]!.shape[2]!;
  const apart = core.reshape(core.concat(parts), [parts.length, -1, heads, places, depth]);
  return core.reshape(core.transpose(apart, [1, 3, 0, 2, 4]), [-1, parts.length * heads * depth]);
}

/** Returns the additive causal mask: 0 on and below the diagonal, `MASKED_SCORE` above it. */
function causalMask(core: Core, places: number): Tensor {
  const cached = causalMasks.get(core.backend());
  if (cached?.shape[0] === places) return cached;
  const mask = new Float32Array(places ** 2);
  for (let row = 0; row < places; row++) mask.fill(MASKED_SCORE, row * places + row + 1, (row + 1) * places);
  const kept = core.keep(core.tensor(mask, [places, places]));
  cached?.dispose();
  causalMasks.set(core.backend(), kept);
  return kept;
}
