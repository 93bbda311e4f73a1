// Kernels for pruning masks, which hold 1 for each weight that is kept. masks.ts documents them.

void KERNEL(applyMask)(float* restrict values, const uint8_t* restrict mask, int count) {
  EACH(i) values[i] = values[i] * mask[i] + 0;
}

void KERNEL(toScores)(float* restrict scores, const float* restrict values, const uint8_t* restrict mask, int count, float bonus) {
  EACH(i) scores[i] = __builtin_fabsf(values[i]) * (mask[i] ? bonus : 1);
}

void KERNEL(keepFrom)(uint8_t* restrict mask, const float* restrict scores, int count, float threshold) {
  EACH(i) mask[i] |= scores[i] >= threshold;
}

// Each entry counts the others that it beats. The earlier one wins a tie.
static inline void keepTwoInBlock(uint8_t* restrict mask, const float* restrict scores, long stride) {
  const float a = scores[0], b = scores[stride], c = scores[2 * stride], d = scores[3 * stride];
  mask[0] = ((a >= b) + (a >= c) + (a >= d)) >> 1;
  mask[stride] = ((b > a) + (b >= c) + (b >= d)) >> 1;
  mask[2 * stride] = ((c > a) + (c > b) + (c >= d)) >> 1;
  mask[3 * stride] = ((d > a) + (d > b) + (d > c)) >> 1;
}

void KERNEL(keepTwoOfFour)(uint8_t* restrict mask, const float* restrict scores, int count, int stride) {
  if (stride == 1) {
    for (long i = 0; i < count; i += 4) keepTwoInBlock(mask + i, scores + i, 1);
    return;
  }
  for (long base = 0; base < count; base += 4 * stride)
    _Pragma("clang loop vectorize(assume_safety)")
    for (long i = base; i < base + stride; i++) keepTwoInBlock(mask + i, scores + i, stride);
}

void KERNEL(dropPrunedSteps)(
  float* restrict into, const float* restrict after, const float* restrict before, const uint8_t* restrict mask, int count) {
  EACH(i) {
    const float value = after[i];
    into[i] = ((mask[i] == 0) & (before[i] == 0)) ? 0 : value;
  }
}

int KERNEL(countZeros)(const float* values, int count) {
  int zeros = 0;
  EACH(i) zeros += values[i] == 0;
  return zeros;
}
