// Kernels for the unpruned entries of a vector. unpruned.ts documents them. The vectors hold `length` entries from
// position `first` on, and a position outside of them is skipped.
#define EACH_POSITION(i) for (unsigned long k = 0, i; k < count; k++) if ((i = positions[k] - first) < length)

void KERNEL(copyAt)(float* into, const float* values, const unsigned* positions, unsigned count, unsigned first, unsigned length) {
  EACH_POSITION(i) into[i] = values[i];
}

void KERNEL(writeNearest)(
  float* into, const float* values, const unsigned* positions, const float* codebook, const double* midpoints,
  unsigned count, unsigned first, unsigned length, unsigned levels) {
  EACH_POSITION(i) {
    unsigned long low = 0;
    // A binary search without branches, which would be mispredicted half of the time.
    for (unsigned left = levels; left > 1; left -= left / 2)
      low = __builtin_unpredictable(values[i] > midpoints[low + left / 2 - 1]) ? low + left / 2 : low;
    into[i] = codebook[low];
  }
}
