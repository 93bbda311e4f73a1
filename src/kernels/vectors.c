// Kernels for the flat vectors of a stream. vectors.ts documents them.

// The first entry is `begun` entries into its row. `snapshot` is accessed only if it `corrects`.
void KERNEL(nextWeights)(
  float* weights, float* snapshot, const float* start, const int* sum, const float* residual, const float* lookahead,
  const float* skipped, int count, int columns, int begun, float unit, int corrects) {
  for (int i = 0, rowEnd = columns - begun; i < count; rowEnd += columns) {
    const float factor = *lookahead++;
    const int end = smaller(count, rowEnd);
    if (*skipped++ != 0) i = end;
    for (; i + LANES <= end; i += LANES) {
      PREFETCH_AHEAD(start + i), PREFETCH_AHEAD(sum + i), PREFETCH_AHEAD(residual + i), PREFETCH_AHEAD(weights + i);
      const Floats shared = __builtin_convertvector(INTS(sum + i), Floats) * unit;
      const Floats next = FLOATS(weights + i) = FLOATS(start + i) + (shared + FLOATS(residual + i) * factor);
      if (corrects) PREFETCH_AHEAD(snapshot + i), FLOATS(snapshot + i) = next - FLOATS(snapshot + i);
    }
    for (; i < end; i++) {
      weights[i] = start[i] + (sum[i] * unit + residual[i] * factor);
      if (corrects) snapshot[i] = weights[i] - snapshot[i];
    }
  }
}

#define SCANNED 64

// Returns the number of entries that it has found.
int KERNEL(scan)(
  unsigned* positions, float* entries, double* energy, const float* values, int count, float threshold, unsigned first) {
  float padded[SCANNED];
  Quad total = 0;
  int found = 0;
  for (int done = SCANNED; count > 0; done += SCANNED, count -= SCANNED, values += SCANNED, first += SCANNED) {
    if (count < SCANNED) {
      for (int i = 0; i < SCANNED; i += LANES) FLOATS(padded + i) = loadFirst(values + i, count - i);
      values = padded;
    }
    uint64_t hits = 0;
    UNROLLED(i, SCANNED / LANES)
      hits |= (uint64_t)SIGN_BITS(__builtin_elementwise_abs(FLOATS(values + i * LANES)) >= threshold) << i * LANES;
    if (count < SCANNED) hits &= (1ull << count) - 1;
    UNROLLED(part, SCANNED / 16) {
      const Quad* at = (const Quad*)values + 4 * part;
      PREFETCH_AHEAD(at);
      total += (at[0] * at[0] + at[1] * at[1]) + (at[2] * at[2] + at[3] * at[3]);
    }
    for (; hits != 0; hits &= hits - 1) {
      positions[found] = first + __builtin_ctzll(hits);
      entries[found++] = values[__builtin_ctzll(hits)];
    }
    if (done % SUMMED == 0) *energy += quadSum(total), total = 0;
  }
  *energy += quadSum(total);
  return found;
}

// Returns the number of entries that it has found.
int KERNEL(gather)(unsigned* positions, const float* values, int count, float threshold, unsigned first) {
  int found = 0;
  for (int low = 0; low < count; low += SCANNED) {
    uint64_t hits = 0;
    for (int i = 0; i < SCANNED; i += LANES)
      hits |= (uint64_t)SIGN_BITS(__builtin_elementwise_abs(loadFirst(values + low + i, count - low - i)) >= threshold) << i;
    for (; hits != 0; hits &= hits - 1) positions[found++] = first + low + __builtin_ctzll(hits);
  }
  return found;
}

void KERNEL(countBins)(unsigned* counts, const float* values, int count, int shift, int firstBin, int bins) {
  for (int k = 0; k < count; k += LANES) {
    const Ints offsets = (((Ints)loadFirst(values + k, count - k) & 0x7fffffff) >> shift) - firstBin;
    const Ints clipped = __builtin_elementwise_min(offsets, (Ints)(bins - 1));
    for (unsigned hits = ~SIGN_BITS(offsets) & firstLanes(count - k); hits != 0; hits &= hits - 1)
      counts[((const int*)&clipped)[__builtin_ctz(hits)]]++;
  }
}

// Returns the number of entries that it has selected.
int KERNEL(selectBins)(
  float* selectedPositions, float* selectedValues, int* savedCredit, const float* positions, const float* values,
  int count, int shift, int lastBin, int wanted, int within) {
  int selected = 0, credit = *savedCredit;
  for (int k = 0; k < count; k += LANES) {
    const Ints bins = ((Ints)loadFirst(values + k, count - k) & 0x7fffffff) >> shift;
    unsigned hits = SIGN_BITS(bins > lastBin);
    for (unsigned ties = SIGN_BITS(bins == lastBin) & firstLanes(count - k); ties != 0; ties &= ties - 1) {
      const int isDue = -((credit += wanted) >= within);
      credit -= within & isDue;
      hits |= ties & -ties & isDue;
    }
    compress(selectedPositions + selected, positions + k, hits, count - k);
    compress(selectedValues + selected, values + k, hits, count - k);
    selected += __builtin_popcount(hits);
  }
  *savedCredit = credit;
  return selected;
}

// The entry at `origin` begins row 0. Entries beyond the rows are ignored.
void KERNEL(addRowMagnitudes)(
  float* sums, double* total, const unsigned* positions, const int* values, int count, unsigned origin, unsigned rows,
  unsigned columns) {
  for (int k = 0; k < count;) {
    const unsigned row = (positions[k] - origin) / columns, end = (row + 1) * columns;
    if (row >= rows) return;
    uint64_t sum = 0;
    // Eight magnitudes cannot overflow 32 bits.
    for (; k + 8 <= count && positions[k + 7] - origin < end; k += 8) {
      unsigned part = 0;
      UNROLLED(i, 8) part += __builtin_abs(values[k + i]);
      sum += part;
    }
    for (; k < count && positions[k] - origin < end; k++) sum += __builtin_abs(values[k]);
    sums[row] += (float)sum, *total += sum;
  }
}

// Returns the number of entries that it has found.
int KERNEL(findNonzero)(float* positions, float* entries, const float* values, int count) {
  Ints indices;
  UNROLLED(i, LANES) indices[i] = i;
  int found = 0;
  for (int k = 0; k < count; k += LANES, indices += LANES) {
    const unsigned hits = SIGN_BITS((Ints)loadFirst(values + k, count - k) != 0);
    compress(positions + found, (const float*)&indices, hits, count - k);
    compress(entries + found, values + k, hits, count - k);
    found += __builtin_popcount(hits);
  }
  return found;
}

// The compiler vectorizes the following loops.

// The first entry is `skipped` entries into its row.
void KERNEL(addDenseRowMagnitudes)(float* sums, double* total, const int* values, int count, int columns, int skipped) {
  for (int k = 0, rowEnd = columns - skipped; k < count; rowEnd += columns) {
    uint64_t sum = 0;
    for (const int end = smaller(count, rowEnd); k < end; k++) sum += (unsigned)__builtin_elementwise_abs(values[k]);
    *sums++ += (float)sum, *total += sum;
  }
}

void KERNEL(shiftEntries)(
  unsigned* restrict shifted, float* restrict floats, const unsigned* positions, const int* values, int count, unsigned shift) {
  for (int k = 0; k < count; k++) shifted[k] = positions[k] + shift, floats[k] = values[k];
}

unsigned KERNEL(largestMagnitude)(const int* values, int count) {
  unsigned largest = 0;
  for (int k = 0; k < count; k++) largest = __builtin_elementwise_max(largest, (unsigned)__builtin_elementwise_abs(values[k]));
  return largest;
}

// MurmurHash3's 32-bit finalizer (Appleby 2011). The result is odd, so multiplying by it loses no bits.
static inline unsigned oddWeight(unsigned key) {
  key = (key ^ key >> 16) * 0x85ebca6b;
  key = (key ^ key >> 13) * 0xc2b2ae35;
  return (key ^ key >> 16) | 1;
}

int KERNEL(hashedSum)(const unsigned* values, int count, unsigned first, unsigned seed) {
  unsigned sum = 0;
  for (int k = 0; k < count; k++) sum += values[k] * oddWeight((first + k) ^ seed);
  return sum;
}

int KERNEL(hashedEntries)(const unsigned* values, const unsigned* positions, int count, unsigned shift, unsigned seed) {
  unsigned sum = 0;
  for (int k = 0; k < count; k++) sum += values[k] * oddWeight((positions[k] + shift) ^ seed);
  return sum;
}
