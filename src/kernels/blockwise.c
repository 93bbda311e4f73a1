// Block-wise quantization. blockwise.ts documents the kernels, and protocols/updates/README.md the payload.
#define BLOCK 64
#define MAX_CODE 208
// Each bit plane of this many levels takes one word.
#define GROUP 16
#define INFINITY_BITS 0x7f800000

typedef uint16_t Plane __attribute__((aligned(1), may_alias));

static inline int stepOf(int code) { return code < 8 ? code : (8 + (code & 7)) << ((code >> 3) - 1); }

// Returns the code of the smallest step at which `largest` rounds to a level of at most `top`, or 0 if it rounds to 0.
static inline int stepCode(float largest, int top) {
  if (largest < 0.5f) return 0;
  const int limit = MAX_MAGNITUDE / top;
  const float wanted = largest / (top + 0.5f);
  const int whole = wanted < limit ? (int)wanted : limit;
  const int shift = whole < 8 ? 0 : 28 - __builtin_clz(whole);
  const int code = 8 * shift + (whole >> shift);
  return stepOf(code) < wanted && stepOf(code + 1) <= limit ? code + 1 : code;
}

int KERNEL(quantize)(float* values, uint8_t* payload, const float* entries, int count, int bits, float unit) {
  const int top = (1 << (bits - 1)) - 1;
  uint8_t* next = payload;
  for (int low = 0; low < count; low += BLOCK) {
    // The bits of a float without its sign sort like its magnitude, with NaN above infinity.
    Ints magnitudes = 0;
    for (int at = low; at < low + BLOCK; at += LANES)
      magnitudes = __builtin_elementwise_max(magnitudes, (Ints)loadFirst(entries + at, count - at) & 0x7fffffff);
    const int largest = __builtin_reduce_max(magnitudes);
    if (largest >= INFINITY_BITS) return -1;
    const int code = *next++ = stepCode(__builtin_bit_cast(float, largest) / unit, top);
    const float scale = code == 0 ? 0 : 1 / (stepOf(code) * unit);
    for (int group = low; group < low + BLOCK; group += GROUP) {
      Ints levels[GROUP / LANES];
      PREFETCH_AHEAD(entries + group);
      UNROLLED(k, GROUP / LANES) {
        const int at = group + k * LANES;
        const Ints scaled = (Ints)__builtin_elementwise_roundeven(loadFirst(entries + at, count - at) * scale);
        const Ints clamped = __builtin_elementwise_min(scaled & 0x7fffffff, (Ints)(Floats)(float)top) | (scaled & ~0x7fffffff);
        levels[k] = __builtin_convertvector((Floats)clamped, Ints);
        storeFirst(values + at, (Floats)(levels[k] * stepOf(code)), count - at);
      }
      for (int plane = 0; code != 0 && plane < bits; plane++, next += sizeof(Plane)) {
        unsigned mask = 0;
        UNROLLED(k, GROUP / LANES) mask |= SIGN_BITS((levels[k] + top) << (31 - plane)) << k * LANES;
        *(Plane*)next = mask;
      }
    }
  }
  return next - payload;
}

int KERNEL(dequantize)(float* values, const uint8_t* payload, int count, int length, int bits) {
  const int top = (1 << (bits - 1)) - 1, maxStep = MAX_MAGNITUDE / top;
  Ints lanes;
  UNROLLED(i, LANES) lanes[i] = 1 << i;
  int read = 0;
  for (int low = 0; low < count; low += BLOCK) {
    if (read >= length) return -1;
    const int code = payload[read++], planes = code == 0 ? 0 : bits;
    if (code > MAX_CODE || stepOf(code) > maxStep || read + BLOCK / 8 * planes > length) return -1;
    for (int group = low; group < low + BLOCK; group += GROUP, read += planes * sizeof(Plane)) {
      UNROLLED(k, GROUP / LANES) {
        Ints levels = 0;
        for (int plane = planes - 1; plane >= 0; plane--)
          levels += levels - ((lanes & ((const Plane*)(payload + read))[plane] >> k * LANES) != 0);
        if (SIGN_BITS(levels > 2 * top)) return -1;
        storeFirst(values + group + k * LANES, (Floats)((levels - top) * stepOf(code)), count - group - k * LANES);
      }
    }
  }
  return read;
}

void KERNEL(surveyBlocks)(double* totals, const float* residual, const int* sum, int count, float negligible) {
  typedef int IntQuad __attribute__((ext_vector_type(4), aligned(4), may_alias));
  for (int low = 0; low < count; low += BLOCK) {
    const int end = smaller(count, low + BLOCK);
    Quad left = 0, moved = 0;
    int i = low;
    for (; i + 4 <= end; i += 4) {
      const Quad shared = __builtin_convertvector(*(const IntQuad*)(sum + i), Quad);
      PREFETCH_AHEAD(residual + i), PREFETCH_AHEAD(sum + i);
      left += QUAD(residual + i) * QUAD(residual + i), moved += shared * shared;
    }
    for (; i < end; i++) left[0] += residual[i] * residual[i], moved[0] += (float)sum[i] * sum[i];
    totals[1] += quadSum(moved);
    if (!(quadSum(left) <= (end - low) * negligible)) totals[0] += quadSum(left), totals[2] += end - low;
  }
}
