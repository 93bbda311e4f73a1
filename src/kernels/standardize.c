// Kernels that prepare samples for a model. standardize.ts documents them.
#define STANDARDIZE(name, Value) \
  int KERNEL(name)(float* into, const Value* values, const double* mean, const double* deviation, int count, float limit) { \
    int outliers = 0; \
    for (int i = 0; i < count; i++) { \
      const double score = (values[i] - mean[i]) / deviation[i]; \
      into[i] = __builtin_fabs(score) < __builtin_inf() ? score : 0; \
      outliers += !(__builtin_fabsf((float)score) < limit); \
    } \
    return outliers; \
  }

STANDARDIZE(standardizeFloats, float)
STANDARDIZE(standardizeDoubles, double)

// Without their signs, floats are ordered like their bits. Those with a sign, and NaN, have greater bits than the others.
void KERNEL(greatestBits)(unsigned* into, const unsigned* values, int count) {
  unsigned greatest = 0;
  for (int i = 0; i < count; i++) greatest = __builtin_elementwise_max(greatest, values[i] == 1u << 31 ? 0 : values[i]);
  *into = greatest;
}
