// Native versions of the vector operations in src/kernels/float-vectors.ts and trainer/optimizers/steps.ts. The compiler auto-vectorizes them.

#define VECTOR_KERNEL(name) static void name

namespace KERNEL_SET {

/** Sums in blocks to limit rounding errors. */
VECTOR_KERNEL(squares)(const float* __restrict of, double* __restrict total, int count) {
  constexpr int BLOCK = 1024;
  *total = 0;
  for (int from = 0; from < count; from += BLOCK) {
    const int end = count - from < BLOCK ? count : from + BLOCK;
    float lanes[LANES] = {};
    int i = from;
    for (; i + LANES <= end; i += LANES) for (int lane = 0; lane < LANES; lane++) lanes[lane] += of[i + lane] * of[i + lane];
    for (; i < end; i++) lanes[0] += of[i] * of[i];
    for (int lane = 0; lane < LANES; lane++) *total += lanes[lane];
  }
}

VECTOR_KERNEL(momentumStep)(float* __restrict into, float* __restrict velocity, const float* __restrict gradient, float momentum, float rate, int count) {
  for (int i = 0; i < count; i++) {
    velocity[i] = momentum * velocity[i] + rate * gradient[i];
    into[i] -= velocity[i];
  }
}

VECTOR_KERNEL(adamStep)(float* __restrict into, float* __restrict mean, float* __restrict square,
                        const float* __restrict gradient, const float* __restrict weights, float clip, float beta1, float beta2, float rate,
                        float root, float epsilon, float decay, int count) {
  for (int i = 0; i < count; i++) {
    const float g = clip * gradient[i];
    mean[i] = beta1 * mean[i] + (1 - beta1) * g;
    square[i] = beta2 * square[i] + (1 - beta2) * g * g;
    into[i] -= rate * mean[i] / (__builtin_sqrtf(square[i]) * root + epsilon) + decay * weights[i];
  }
}

VECTOR_KERNEL(meanAhead)(float* __restrict ahead, float* __restrict mean, const float* __restrict gradient, float clip, float beta1, int count) {
  for (int i = 0; i < count; i++) {
    const float g = (1 - beta1) * clip * gradient[i];
    mean[i] = beta1 * mean[i] + g;
    ahead[i] = beta1 * mean[i] + g;
  }
}

VECTOR_KERNEL(directedStep)(float* __restrict into, const float* __restrict direction, const float* __restrict weights,
                            float length, float decay, int count) {
  for (int i = 0; i < count; i++) {
    into[i] -= length * direction[i] + decay * weights[i];
  }
}

}  // namespace KERNEL_SET
