// Layer, batch and group normalization.

namespace KERNEL_SET {

namespace {
inline void normalizeRow(const float* x, const float* gain, const float* bias, float* y, int columns, float epsilon) {
  Vector total{};
  for (int i = 0; i < columns; i += LANES) total += loadSome(x + i, columns - i);
  const float mean = sum(total) / columns;
  total = Vector{};
  for (int i = 0; i < columns; i += LANES) {
    const Vector centered = onlyFirst(loadSome(x + i, columns - i) - mean, columns - i);
    total += centered * centered;
  }
  const float inverse = 1 / __builtin_sqrtf(sum(total) / columns + epsilon);
  for (int i = 0; i < columns; i += LANES) {
    Vector value = (loadSome(x + i, columns - i) - mean) * inverse;
    if (gain) value *= loadSome(gain + i, columns - i);
    if (bias) value += loadSome(bias + i, columns - i);
    storeSome(y + i, value, columns - i);
  }
}
}  // namespace

/** Layer norm: normalizes each row to mean 0 and variance 1, then applies `gain` and `bias` (either may be null). */
KERNEL(normalizeRows)(const float* x, const float* gain, const float* bias, float* y, int rows, int columns, float epsilon) {
  inParts({rows, 1, READ * (long)columns, 0}, nullptr, [=](int from, int to, float*) {
    for (int row = from; row < to; row++) normalizeRow(x + (long)row * columns, gain, bias, y + (long)row * columns, columns, epsilon);
  });
}

/** The gradient of layer norm. `dGain` and `dBias` may be null. */
KERNEL(normalizeRowsGradient)(const float* x, const float* gain, const float* dy, float* dx, float* dGain, float* dBias, int rows,
                              int columns, float epsilon) {
  if (dGain) __builtin_memset(dGain, 0, sizeof(float) * columns);
  if (dBias) __builtin_memset(dBias, 0, sizeof(float) * columns);
  for (int row = 0; row < rows; row++, x += columns, dy += columns, dx += columns) {
    Vector total{};
    for (int i = 0; i < columns; i += LANES) total += loadSome(x + i, columns - i);
    const float mean = sum(total) / columns;
    Vector squares{}, errors{}, along{};
    for (int i = 0; i < columns; i += LANES) {
      const int left = columns - i;
      const Vector centered = onlyFirst(loadSome(x + i, left) - mean, left);
      Vector error = loadSome(dy + i, left);
      if (gain) error *= loadSome(gain + i, left);
      squares += centered * centered;
      errors += error;
      along += error * centered;
    }
    const float inverse = 1 / __builtin_sqrtf(sum(squares) / columns + epsilon);
    const float meanError = sum(errors) / columns;
    const float meanAlong = sum(along) * inverse / columns;
    for (int i = 0; i < columns; i += LANES) {
      const int left = columns - i;
      const Vector normal = (loadSome(x + i, left) - mean) * inverse;
      const Vector given = loadSome(dy + i, left);
      const Vector error = gain ? given * loadSome(gain + i, left) : given;
      storeSome(dx + i, (error - meanError - normal * meanAlong) * inverse, left);
      if (dGain) storeSome(dGain + i, loadSome(dGain + i, left) + given * normal, left);
      if (dBias) storeSome(dBias + i, loadSome(dBias + i, left) + given, left);
    }
  }
}

namespace {

/** The columns [from, to) of a row-major matrix, with its `moments` (all means, then all variances) and scratch memory. */
struct Columns {
  /** Number of floats of scratch memory per column. */
  static constexpr int SCRATCH = 4;
  int rows, columns, from, to;
  float *mean, *variance, *errors, *along, *factor, *shift;

  Columns(int rows, int columns, int from, int to, float* moments, float* scratch)
      : rows(rows), columns(columns), from(from), to(to), mean(moments), variance(mean + columns), errors(scratch),
        along(errors + columns), factor(along + columns), shift(factor + columns) {}

  /** Sums `a` and `a (x - center)` over each column, where `a` is the entry of `weights`, or else `x - center`. */
  inline __attribute__((always_inline)) void sumProducts(const float* x, const float* center, const float* weights, float* sums,
                                                         float* products) const {
    const long step = columns;
    for (int c = from; c < to; c++) sums[c] = products[c] = 0;
    for (int block = 0; block < rows; block += BLOCK) {
      const long end = least(rows, block + BLOCK) * step;
      eachVector(from, to, [=](int c, int wide) {
        const Vector middle = loadSome(center + c, wide);
        Vector s{}, q{};
        for (long at = block * step + c; at < end; at += step) {
          const Vector centered = loadSome(x + at, wide) - middle, a = weights ? loadSome(weights + at, wide) : centered;
          __builtin_prefetch(x + at + BLOCK * step);
          if (weights) __builtin_prefetch(weights + at + BLOCK * step);
          s += a;
          q += a * centered;
        }
        storeSome(sums + c, loadSome(sums + c, wide) + s, wide);
        storeSome(products + c, loadSome(products + c, wide) + q, wide);
      });
    }
  }

  /** Computes `mean` and `variance`. Values are shifted by the first row, which avoids cancellation if the mean is far from 0. */
  void measure(const float* x) const {
    sumProducts(x, x, nullptr, mean, variance);
    eachVector(from, to, [&](int c, int wide) {
      const Vector offset = loadSome(mean + c, wide) / (float)rows;
      storeSome(mean + c, loadSome(x + c, wide) + offset, wide);
      storeSome(variance + c, larger(loadSome(variance + c, wide) / (float)rows - offset * offset, Vector{}), wide);
    });
  }

  /** Replaces the moments of each column with those of its group of `size` columns. */
  void poolMoments(int size) const {
    for (int first = from; first < to; first += size) {
      float middle = 0, spread = 0;
      for (int c = first; c < first + size; c++) middle += mean[c];
      middle /= size;
      for (int c = first; c < first + size; c++) spread += variance[c] + (mean[c] - middle) * (mean[c] - middle);
      for (int c = first; c < first + size; c++) mean[c] = middle, variance[c] = spread / size;
    }
  }

  float inverseDeviation(int c, float epsilon) const { return 1 / __builtin_sqrtf(variance[c] + epsilon); }

  /** Sets each entry of `y` to `of(entry, column, lanes)`, in the order of memory. */
  template <typename Of>
  inline __attribute__((always_inline)) void fill(float* y, const Of& of) const {
    const int first = from, last = to;
    for (long at = 0, step = columns, end = rows * step; at < end; at += step) {
      eachVector(first, last, [=](int c, int wide) { storeSome(y + at + c, of(at + c, c, wide), wide); });
    }
  }

  void normalize(const float* x, const float* gain, const float* bias, float* y, float epsilon) const {
    for (int c = from; c < to; c++) factor[c] = inverseDeviation(c, epsilon) * (gain ? gain[c] : 1);
    eachVector(from, to, [&](int c, int wide) {
      const Vector added = bias ? loadSome(bias + c, wide) : Vector{};
      storeSome(shift + c, added - loadSome(mean + c, wide) * loadSome(factor + c, wide), wide);
    });
    fill(y, [x, factor = factor, shift = shift](long at, int c, int wide) {
      return loadSome(x + at, wide) * loadSome(factor + c, wide) + loadSome(shift + c, wide);
    });
  }
};

/** Calls `work(columns)` for parts of a matrix, which share `moments` and `scratch`. */
template <typename Work>
inline void inColumns(int rows, int columns, float* moments, float* scratch, const Work& work) {
  inParts({columns, LANES, READ * (long)rows, 0}, nullptr, [&](int from, int to, float*) { work(Columns(rows, columns, from, to, moments, scratch)); });
}

}  // namespace

// Batch norm and group norm write the moments of each matrix to `moments`, from where their gradients read them.

/** Batch norm: normalizes each column to mean 0 and variance 1, then applies `gain` and `bias` (either may be null). */
KERNEL(normalizeColumns)(const float* x, const float* gain, const float* bias, float* y, float* moments, int rows, int columns,
                         float epsilon, float* scratch) {
  inColumns(rows, columns, moments, scratch, [=](const Columns part) {
    part.measure(x);
    part.normalize(x, gain, bias, y, epsilon);
  });
}

KERNEL(normalizeColumnsGradient)(const float* x, const float* gain, const float* dy, float* dx, float* dGain, float* dBias,
                                 float* moments, int rows, int columns, float epsilon, float* scratch) {
  inColumns(rows, columns, moments, scratch, [=](const Columns part) {
    part.sumProducts(x, part.mean, dy, part.errors, part.along);
    for (int c = part.from; c < part.to; c++) {
      const float inverse = part.inverseDeviation(c, epsilon), along = part.along[c] * inverse;
      if (dGain) dGain[c] = along;
      if (dBias) dBias[c] = part.errors[c];
      part.factor[c] = gain ? inverse * gain[c] : inverse;
      part.errors[c] /= rows;
      part.along[c] = along * inverse / rows;
    }
    part.fill(dx, [=](long at, int c, int wide) {
      const Vector centered = loadSome(x + at, wide) - loadSome(part.mean + c, wide);
      const Vector error = loadSome(dy + at, wide) - loadSome(part.errors + c, wide);
      return (error - centered * loadSome(part.along + c, wide)) * loadSome(part.factor + c, wide);
    });
  });
}

/** Group norm: normalizes each group of columns in each of `count` matrices, then applies `gain` and `bias` (either may be null). */
KERNEL(normalizeGroups)(const float* x, const float* gain, const float* bias, float* y, float* moments, int count, int rows, int columns,
                        int groups, float epsilon, float* scratch) {
  const long entries = (long)rows * columns;
  inParts({count, 1, READ * entries, (long)Columns::SCRATCH * columns}, scratch, [=](int from, int to, float* own) {
    for (long n = from, at = n * entries; n < to; n++, at += entries) {
      const Columns sample(rows, columns, 0, columns, moments + 2 * n * columns, own);
      sample.measure(x + at);
      sample.poolMoments(columns / groups);
      sample.normalize(x + at, gain, bias, y + at, epsilon);
    }
  });
}

KERNEL(normalizeGroupsGradient)(const float* x, const float* gain, const float* dy, float* dx, float* dGain, float* dBias,
                                float* moments, int count, int rows, int columns, int groups, float epsilon, float* scratch) {
  const long entries = (long)rows * columns;
  const int size = columns / groups;
  if (dGain) __builtin_memset(dGain, 0, sizeof(float) * columns);
  if (dBias) __builtin_memset(dBias, 0, sizeof(float) * columns);
  for (int n = 0; n < count; n++, x += entries, dy += entries, dx += entries, moments += 2 * columns) {
    const Columns sample(rows, columns, 0, columns, moments, scratch);
    sample.sumProducts(x, sample.mean, dy, sample.errors, sample.along);
    for (int first = 0; first < columns; first += size) {
      const float inverse = sample.inverseDeviation(first, epsilon), share = 1 / ((float)rows * size);
      float errors = 0, along = 0;
      for (int c = first; c < first + size; c++) {
        if (dGain) dGain[c] += sample.along[c] * inverse;
        if (dBias) dBias[c] += sample.errors[c];
        sample.factor[c] = gain ? inverse * gain[c] : inverse;
        errors += sample.errors[c] * sample.factor[c];
        along += sample.along[c] * sample.factor[c];
      }
      for (int c = first; c < first + size; c++) sample.errors[c] = errors * share, sample.along[c] = along * inverse * inverse * share;
    }
    sample.fill(dx, [=](long at, int c, int wide) {
      const Vector centered = loadSome(x + at, wide) - loadSome(sample.mean + c, wide);
      const Vector error = loadSome(dy + at, wide) * loadSome(sample.factor + c, wide) - loadSome(sample.errors + c, wide);
      return error - centered * loadSome(sample.along + c, wide);
    });
  }
}

}  // namespace KERNEL_SET
