// The loops of the dead-zone codec over selected entries. dead-zone.ts documents them. The compiler vectorizes the first three.
// This many terms are summed in single precision.
#define SUMMED 8192

// The bits of a float without its sign sort like its magnitude, with NaN above infinity.
void KERNEL(magnitudeRange)(int* range, const int* entries, int count) {
  int least = range[0], most = range[1];
  for (int i = 0; i < count; i++) {
    least = smaller(least, entries[i] & 0x7fffffff);
    most = larger(most, entries[i] & 0x7fffffff);
  }
  range[0] = least, range[1] = most;
}

// Returns the number of entries of level 1, and adds their magnitudes to `total`. `sizes` holds SUMMED + 3 entries.
int KERNEL(toLevels)(
  int* restrict levels, float* restrict sizes, double* total, const float* entries, int left, float largest, float step,
  float offset) {
  int ones = 0;
  for (; left > 0; left -= SUMMED, levels += SUMMED, entries += SUMMED) {
    const int count = smaller(left, SUMMED);
    for (int i = 0; i < count; i++) {
      const float magnitude = __builtin_fabsf(entries[i]), size = largest < magnitude ? largest : magnitude;
      const int level = larger(1, size / step + offset);
      levels[i] = __builtin_signbitf(entries[i]) ? -level : level;
      sizes[i] = level == 1 ? size : 0;
      ones += level == 1;
    }
    Quad sum = 0;
    UNROLLED(i, 3) sizes[count + i] = 0;
    for (int i = 0; i < count; i += 4) sum += QUAD(sizes + i);
    *total += quadSum(sum);
  }
  return ones;
}

void KERNEL(fromLevels)(int* levels, int count, int first, int step) {
  // Higher levels are clipped anyway, and would overflow.
  const int mostSteps = MAX_MAGNITUDE / step + 1;
  for (int i = 0; i < count; i++) {
    const int size = smaller(first + step * smaller(__builtin_abs(levels[i]) - 1, mostSteps), MAX_MAGNITUDE);
    levels[i] = levels[i] < 0 ? -size : size;
  }
}

// Returns the number of levels above 1.
int KERNEL(findHigher)(unsigned* indices, int* magnitudes, const int* levels, int count, unsigned first) {
  int found = 0;
  for (int i = 0; i < count; i += LANES) {
    const Ints part = (Ints)loadFirst((const float*)levels + i, count - i);
    for (unsigned hits = SIGN_BITS(__builtin_elementwise_abs(part) > 1); hits != 0; hits &= hits - 1) {
      indices[found] = first + i + __builtin_ctz(hits);
      magnitudes[found++] = __builtin_abs(levels[i + __builtin_ctz(hits)]);
    }
  }
  return found;
}

// The code of src/entropy-coding/rice.ts, with a sign or a magnitude after each gap. A test compares the two.
#define MAX_PARAMETER 23
#define MAX_QUOTIENT 24
#define MAX_GAPS 32
#define MAX_LEVEL_BITS 20
#define UNLIKELY(condition) __builtin_expect(condition, 0)

typedef struct {
  // The position after the last entry, and the sum of gaps for which the range still has room.
  uint32_t next, room;
  // The bits of the first byte that are taken. A writer has them in `held`.
  uint32_t bits, held;
  uint32_t gaps, parameter;
  uint64_t sum;
} GapList;

// Finds the bit length of 0.481 * (sum / gaps + 1). It rarely changes, so comparisons are faster than the division.
static inline void adapt(GapList* list) {
  const uint64_t scaled = 481 * (list->sum + list->gaps), half = 500 * list->gaps;
  if (!UNLIKELY((scaled >> list->parameter) - half >= half)) return;
  while (scaled >= 2 * half << list->parameter && list->parameter < MAX_PARAMETER) list->parameter++;
  while (scaled < half << list->parameter && list->parameter > 0) list->parameter--;
}

// An escaped gap is `counted` as the shortest one of that kind.
static inline void addGap(GapList* list, uint32_t gap, uint32_t counted) {
  list->next += gap + 1;
  list->sum += counted;
  const int halves = ++list->gaps / MAX_GAPS;
  list->gaps >>= halves, list->sum >>= halves;
  adapt(list);
}

void KERNEL(beginGaps)(GapList* list, uint32_t low, uint32_t high, uint32_t count, uint32_t bits, uint32_t held) {
  *list = (GapList){.next = low, .room = high - low - count, .bits = bits, .held = held, .gaps = MAX_GAPS / 2};
  list->sum = (uint64_t)list->gaps * (list->room / (count == 0 ? 1 : count));
  adapt(list);
}

typedef uint64_t Word __attribute__((aligned(1), may_alias));

typedef struct {
  uint8_t* at;
  uint64_t held;
  uint32_t bits;
} Writer;

// Writes 1 to 56 bits. It stores a whole word, whose incomplete bytes the next call replaces.
static inline void put(Writer* writer, uint64_t value, int bits) {
  writer->held = writer->held << bits | value;
  writer->bits += bits;
  *(Word*)writer->at = SWAP_BYTES(writer->held << (-writer->bits & 63));
  writer->at += writer->bits >> 3;
  writer->bits &= 7;
}

// Returns the number of complete bytes. With `signs` of 0, each level is above 1, and is written in Elias's gamma code.
__attribute__((always_inline)) static inline int writeList(
  GapList* state, uint8_t* payload, const uint32_t* positions, const uint32_t* levels, int count, const int signs) {
  GapList list = *state;
  Writer writer = {payload, list.held, list.bits};
  for (int i = 0; i < count; i++) {
    const uint32_t gap = positions[i] - list.next, quotient = gap >> list.parameter, sign = levels[i] >> 31;
    uint32_t counted = gap;
    if (UNLIKELY(quotient >= MAX_QUOTIENT)) {
      put(&writer, 1, MAX_QUOTIENT + 1);
      put(&writer, (uint64_t)gap << signs | sign, 32 + signs);
      counted = MAX_QUOTIENT << list.parameter;
    } else put(&writer, (gap - ((quotient - 1) << list.parameter)) << signs | sign, quotient + list.parameter + 1 + signs);
    if (!signs) put(&writer, levels[i] - 1, 63 - 2 * __builtin_clz(levels[i] - 1));
    addGap(&list, gap, counted);
  }
  list.bits = writer.bits, list.held = writer.held & ((1 << writer.bits) - 1);
  *state = list;
  return writer.at - payload;
}

int KERNEL(writeGaps)(GapList* list, uint8_t* payload, const uint32_t* positions, const uint32_t* levels, int count, int signs) {
  return signs ? writeList(list, payload, positions, levels, count, 1) : writeList(list, payload, positions, levels, count, 0);
}

// Returns at least the next 57 bits, highest first.
static inline uint64_t peek(const uint8_t* payload, uint32_t bit) {
  return SWAP_BYTES(*(const Word*)(payload + (bit >> 3))) << (bit & 7);
}

enum { TRUNCATED = -1, UNARY_TOO_LONG = -2, OUT_OF_RANGE = -3, NEEDLESS_ESCAPE = -4 };

// Returns the number of complete bytes that it has read, or an error. Whatever the payload holds, it writes at most `count`
// entries, and reads at most 12 bytes past `end`, which never affect a valid result.
__attribute__((always_inline)) static inline int readList(
  GapList* state, uint32_t* positions, int* levels, const uint8_t* payload, int count, uint32_t end, const int signs) {
  GapList list = *state;
  uint32_t bit = list.bits;
  for (int i = 0; i < count; i++) {
    const uint64_t word = peek(payload, bit), zeros = __builtin_clzll(word | 1), bits = zeros + list.parameter + 1 + signs;
    uint64_t code = (word >> (-bits & 63)) + ((zeros - 1) << (list.parameter + signs));
    uint32_t counted = code >> signs;
    if (UNLIKELY(zeros >= MAX_QUOTIENT)) {
      if (zeros > MAX_QUOTIENT) return bit + MAX_QUOTIENT >= end ? TRUNCATED : UNARY_TOO_LONG;
      code = peek(payload, bit + zeros + 1) >> (32 - signs);
      counted = MAX_QUOTIENT << list.parameter;
      bit += 32 - list.parameter;
    }
    const uint32_t gap = code >> signs;
    if (UNLIKELY((bit += bits) > end)) return TRUNCATED;
    if (UNLIKELY(__builtin_sub_overflow(list.room, gap, &list.room))) return OUT_OF_RANGE;
    if (UNLIKELY(gap < counted)) return NEEDLESS_ESCAPE;
    positions[i] = list.next + gap;
    addGap(&list, gap, counted);
    if (signs) levels[i] = -(int)(code & 1) | 1;
    else {
      const uint64_t gamma = peek(payload, bit), length = __builtin_clzll(gamma | 1);
      if (length >= MAX_LEVEL_BITS) return bit + MAX_LEVEL_BITS > end ? TRUNCATED : UNARY_TOO_LONG;
      if ((bit += 2 * length + 1) > end) return TRUNCATED;
      levels[i] = 1 + (gamma >> (63 - 2 * length));
    }
  }
  list.bits = bit & 7;
  *state = list;
  return bit >> 3;
}

int KERNEL(readGaps)(GapList* list, uint32_t* positions, int* levels, const uint8_t* payload, int count, int end, int signs) {
  return signs ? readList(list, positions, levels, payload, count, end, 1) : readList(list, positions, levels, payload, count, end, 0);
}
