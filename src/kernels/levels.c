// Kernels that quantize weights. levels.ts documents them.

// Visits the runs of entries from `i` to `end`, which begin at entry `begun` of a span of `size * stride`. With a stride of
// 1, a run is in one group. Otherwise its entries are in consecutive groups.
#define EACH_RUN(i, end, group) \
  for (long i = 0, at = begun, length = stride == 1 ? size : stride, end, group; \
       group = at / (size * stride) * stride + at % stride, end = i + length - at % length, end = end < count ? end : count, i < count; \
       at += end - i, i = end)

// The bits of magnitudes have their order, and integers let the compiler reorder the comparisons.
void KERNEL(measureGroups)(int* restrict largest, const int* restrict values, int count, int begun, int size, int stride) {
  EACH_RUN(i, end, group) {
    if (stride == 1) {
      Ints most = 0;
      long k = i;
      for (; k + LANES <= end; k += LANES) most = __builtin_elementwise_max(most, INTS(values + k) & INT32_MAX);
      int result = larger(largest[group], __builtin_reduce_max(most));
      for (; k < end; k++) result = larger(result, values[k] & INT32_MAX);
      largest[group] = result;
    } else for (long k = 0; k < end - i; k++) largest[group + k] = larger(largest[group + k], values[i + k] & INT32_MAX);
  }
}

// Adding this leaves the nearest integer, and never a negative zero.
#define ROUNDING_SHIFT 0x1.8p23f

// A scale of zero makes the quotient infinite or NaN, which the limits replace.
static inline Floats onGrid(Floats values, Floats scales, float limit) {
  Floats steps = values / scales;
  steps = steps < limit ? steps : limit;
  steps = steps > -limit ? steps : -limit;
  return scales * (steps + ROUNDING_SHIFT - ROUNDING_SHIFT) + 0;
}

void KERNEL(roundToGrid)(float* values, const float* scales, int count, int begun, int size, int stride, float limit) {
  EACH_RUN(i, end, group) {
    for (long k = i; k < end; k += LANES) {
      const Floats scale = stride == 1 ? (Floats)scales[group] : loadFirst(scales + group + k - i, end - k);
      storeFirst(values + k, onGrid(loadFirst(values + k, end - k), scale, limit), end - k);
    }
  }
}

void KERNEL(roundToCodebook)(float* values, const float* codebook, const float* midpoints, int count, int levels) {
  for (int i = 0; i < count; i += LANES) {
    const Floats given = loadFirst(values + i, count - i);
    Floats nearest = codebook[0];
    for (int level = 1; level < levels; level++) nearest = given > midpoints[level - 1] ? (Floats)codebook[level] : nearest;
    storeFirst(values + i, nearest, count - i);
  }
}
