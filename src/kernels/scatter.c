// Adds sparse updates to long vectors. Only the addon has these, because WebAssembly would have to copy the vector.
// Each stops at a position that is out of bounds, and returns the number of entries that it has added.
#define PREFETCHED_ENTRIES 48
#define PREFETCH_ENTRY(k) __builtin_prefetch(into + positions[smaller(k + PREFETCHED_ENTRIES, count - 1)], 1, 2)

// It also stops before an entry that would overflow.
int addIntegerEntries(int* into, const unsigned* positions, const int* values, int count, int64_t length) {
  int k = 0;
  for (int sum; k < count && positions[k] < length && !__builtin_add_overflow(into[positions[k]], values[k], &sum); k++)
    PREFETCH_ENTRY(k), into[positions[k]] = sum;
  return k;
}

// Uses double precision, as JavaScript would.
int addScaledEntries(float* into, const unsigned* positions, const int* values, int count, int64_t length, double unit) {
  int k = 0;
  for (; k < count && positions[k] < length; k++) PREFETCH_ENTRY(k), into[positions[k]] += values[k] * unit;
  return k;
}

int scaleAndAddEntries(float* into, float* values, const unsigned* positions, int count, int64_t length, float unit) {
  int k = 0;
  for (; k < count && positions[k] < length; k++) PREFETCH_ENTRY(k), into[positions[k]] += values[k] *= unit;
  return k;
}
