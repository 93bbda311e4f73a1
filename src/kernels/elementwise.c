// Element-wise loops, which the compiler vectorizes. elementwise.ts documents them.
#define EACH(i) for (int i = 0; i < count; i++)

void KERNEL(addTo)(unsigned* into, const unsigned* values, int count) { EACH(i) into[i] += values[i]; }

void KERNEL(subtractFrom)(unsigned* into, const unsigned* values, int count) { EACH(i) into[i] -= values[i]; }

void KERNEL(toCorrection)(float* snapshot, const float* weights, int count) { EACH(i) snapshot[i] = weights[i] - snapshot[i]; }

// The sums use four lanes, whatever the width of the processor's vectors.
#define ADD_MAGNITUDES(total, value) \
  double sums[4] = {0}; \
  int k = 0; \
  for (; k + 4 <= count; k += 4) UNROLLED(lane, 4) sums[lane] += __builtin_fabs(value(k + lane)); \
  for (; k < count; k++) sums[0] += __builtin_fabs(value(k)); \
  *total += (sums[0] + sums[2]) + (sums[1] + sums[3])
#define VALUE(i) values[i]
#define SQUARE(i) (double)values[i] * values[i]
#define DIFFERENCE(i) values[i] - others[i] * unit

void KERNEL(l1Norm)(double* total, const float* values, int count) { ADD_MAGNITUDES(total, VALUE); }

void KERNEL(l1Distance)(double* total, const float* values, const int* others, int count, double unit) {
  ADD_MAGNITUDES(total, DIFFERENCE);
}

void KERNEL(sumOfSquares)(double* total, const float* values, int count) { ADD_MAGNITUDES(total, SQUARE); }

void KERNEL(sumOfIntegerSquares)(double* total, const int* values, int count) { ADD_MAGNITUDES(total, SQUARE); }

// These four use double precision, as JavaScript would.
void KERNEL(addScaled)(float* into, const float* values, int count, double factor) { EACH(i) into[i] += values[i] * factor; }

void KERNEL(addUnits)(float* into, const int* values, int count, double unit) { EACH(i) into[i] += values[i] * unit; }

void KERNEL(writeFloats)(float* into, const int* values, int count, double unit) { EACH(i) into[i] = values[i] * unit; }

void KERNEL(writeFixedPoint)(int* into, const float* entries, int count, double unit) {
  EACH(i) {
    const double units = __builtin_elementwise_floor(entries[i] / unit + 0.5);
    into[i] = units > MAX_MAGNITUDE ? MAX_MAGNITUDE : units < -MAX_MAGNITUDE ? -MAX_MAGNITUDE : units == units ? units : 0;
  }
}

// These seven use double precision too. See trainer/optimizers/steps.ts for the last two.
void KERNEL(divide)(float* values, int count, double divisor) { EACH(i) values[i] /= divisor; }

void KERNEL(fadeAndAdd)(float* into, const float* values, int count, double retention, double factor) {
  EACH(i) into[i] = into[i] * retention + values[i] * factor;
}

void KERNEL(addWhereNonzero)(float* into, const float* values, int count, double divisor) {
  EACH(i) into[i] = into[i] != 0 ? into[i] + values[i] / divisor : into[i];
}

void KERNEL(addSigns)(float* into, const float* values, int count, double factor) {
  EACH(i) into[i] += factor * (values[i] > 0 ? 1 : values[i] < 0 ? -1 : values[i]);
}

void KERNEL(averageSquares)(float* means, const float* values, int count, double weight) {
  EACH(i) means[i] += weight * ((double)values[i] * values[i] - means[i]);
}

void KERNEL(momentumStep)(float* into, float* velocity, const float* gradient, int count, double momentum, double rate) {
  EACH(i) {
    const double v = momentum * velocity[i] + rate * gradient[i];
    velocity[i] = v;
    into[i] -= v;
  }
}

void KERNEL(adamStep)(float* into, float* mean, float* square, const float* gradient, const float* weights, int count,
                      double clip, double beta1, double beta2, double rate, double root, double epsilon, double decay) {
  EACH(i) {
    const double g = clip * gradient[i];
    const double m = beta1 * mean[i] + (1 - beta1) * g;
    const double v = beta2 * square[i] + (1 - beta2) * g * g;
    const double step = rate * m / (__builtin_sqrt(v) * root + epsilon) + decay * weights[i];
    mean[i] = m;
    square[i] = v;
    into[i] -= step;
  }
}

// Subtracting the negated change preserves an untouched -0, which adding +0 would not.
void KERNEL(sharedWeights)(float* start, const unsigned* sum, int count, float unit) { EACH(i) start[i] -= (int)-sum[i] * unit; }

// Drops the lowest bits of the mantissa, with ties to even.
static inline float withoutBits(float value, int dropped) {
  const unsigned bits = __builtin_bit_cast(unsigned, value);
  return __builtin_bit_cast(float, (bits + (bits >> dropped & 1) + (1 << (dropped - 1)) - 1) & -(1 << dropped));
}

void KERNEL(roundToBfloat16)(float* values, int count) { EACH(i) values[i] = withoutBits(values[i], 16); }

// Below 2^-14, float16 numbers are 2^-24 apart, which is the spacing of float32 numbers near 0.75.
void KERNEL(roundToFloat16)(float* values, int count) {
  EACH(i) values[i] = __builtin_fabsf(values[i]) < 0x1p-14f ? values[i] + 0.75f - 0.75f : withoutBits(values[i], 13);
}
