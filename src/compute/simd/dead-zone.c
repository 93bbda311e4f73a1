// The loops of the dead-zone codec over selected entries. dead-zone.ts documents them, and kernels.c includes this file.

// Which of the four entries from `i` on are not padding.
static inline v128_t isEntry(int i, int count) {
  return wasm_i32x4_lt(wasm_i32x4_add(wasm_i32x4_splat(i), wasm_i32x4_make(0, 1, 2, 3)), wasm_i32x4_splat(count));
}

static inline v128_t withSignOf(v128_t magnitudes, v128_t signs) {
  const v128_t isNegative = wasm_i32x4_shr(signs, 31);
  return wasm_i32x4_sub(wasm_v128_xor(magnitudes, isNegative), isNegative);
}

// Afterward, the first two entries are the smallest and the largest magnitude.
void EXPORT(magnitudeRange)(int count, int* entries) {
  v128_t inverted = wasm_i32x4_splat(0), most = wasm_i32x4_splat(0);
  EACH(i, count) {
    inverted = wasm_i32x4_max(inverted, wasm_v128_and(magnitudeBits(wasm_v128_not(LOAD(entries + i))), isEntry(i, count)));
    most = wasm_i32x4_max(most, magnitudeBits(LOAD(entries + i)));
  }
  entries[0] = 0x7fffffff - laneMax(inverted);
  entries[1] = laneMax(most);
}

// Returns the number of entries of level 1. Afterward, `entries[0]` is the sum of their magnitudes.
int EXPORT(toLevels)(int count, float* entries, int* levels, float largest, float step, float offset) {
  v128_t sum = wasm_f32x4_splat(0), ones = wasm_i32x4_splat(0);
  EACH(i, count) {
    const v128_t size = wasm_f32x4_pmin(magnitudeBits(LOAD(entries + i)), wasm_f32x4_splat(largest));
    const v128_t steps = wasm_f32x4_add(wasm_f32x4_div(size, wasm_f32x4_splat(step)), wasm_f32x4_splat(offset));
    const v128_t level = wasm_i32x4_max(wasm_i32x4_trunc_sat_f32x4(steps), wasm_i32x4_splat(1));
    const v128_t isOne = wasm_v128_and(wasm_i32x4_eq(level, wasm_i32x4_splat(1)), isEntry(i, count));
    STORE(levels + i, withSignOf(level, LOAD(entries + i)));
    sum = wasm_f32x4_add(sum, wasm_v128_and(size, isOne));
    ones = wasm_i32x4_sub(ones, isOne);
  }
  entries[0] = floatLaneSum(sum);
  return laneSum(ones);
}

void EXPORT(fromLevels)(int count, int* levels, int first, int step) {
  // Higher levels are clipped anyway, and would overflow.
  const v128_t mostSteps = wasm_i32x4_splat(MAX_MAGNITUDE / step + 1);
  EACH(i, count) {
    const v128_t steps = wasm_i32x4_min(wasm_i32x4_sub(wasm_i32x4_abs(LOAD(levels + i)), wasm_i32x4_splat(1)), mostSteps);
    const v128_t size = wasm_i32x4_add(wasm_i32x4_mul(steps, wasm_i32x4_splat(step)), wasm_i32x4_splat(first));
    STORE(levels + i, withSignOf(wasm_i32x4_min(size, wasm_i32x4_splat(MAX_MAGNITUDE)), LOAD(levels + i)));
  }
}

// The code of src/entropy-coding/rice.ts, with a sign after each gap. A test compares the two.
#define MAX_PARAMETER 23
#define MAX_QUOTIENT 24
#define MAX_GAPS 32

typedef struct {
  // The position after the last entry, and the entries that remain in the whole list.
  uint32_t next, remaining, end;
  // The bits of the first byte that are taken. A writer has them in `held`.
  uint32_t bits, held;
  uint32_t gaps, parameter;
  uint64_t sum;
} GapList;

// Finds the bit length of 0.481 * (sum / gaps + 1). It rarely changes, so comparisons are faster than the division.
static inline void adapt(GapList* list) {
  const uint64_t scaled = 481 * (list->sum + list->gaps), unit = 1000 * list->gaps;
  while (scaled >= unit << list->parameter && list->parameter < MAX_PARAMETER) list->parameter++;
  while (2 * scaled < unit << list->parameter && list->parameter > 0) list->parameter--;
}

static inline void addGap(GapList* list, uint32_t gap) {
  const uint32_t longest = MAX_QUOTIENT << list->parameter;
  list->next += gap + 1;
  list->sum += gap < longest ? gap : longest;
  if (++list->gaps == MAX_GAPS) {
    list->gaps /= 2;
    list->sum /= 2;
  }
  adapt(list);
}

void EXPORT(beginGaps)(GapList* list, uint32_t low, uint32_t high, uint32_t count, uint32_t bits, uint32_t held) {
  *list = (GapList){.next = low, .remaining = count, .end = high, .bits = bits, .held = held, .gaps = MAX_GAPS / 2};
  list->sum = (uint64_t)list->gaps * ((high - low - count) / (count == 0 ? 1 : count));
  adapt(list);
}

static inline v128_t swappedBytes(v128_t word) {
  return wasm_i8x16_shuffle(word, word, 7, 6, 5, 4, 3, 2, 1, 0, 8, 9, 10, 11, 12, 13, 14, 15);
}

// Writes 1 to 56 bits. It stores a whole word, whose incomplete bytes the next call replaces.
static inline uint8_t* put(GapList* list, uint8_t* at, uint64_t value, int bits) {
  const uint64_t held = (uint64_t)list->held << bits | value;
  const int total = list->bits + bits;
  wasm_v128_store64_lane(at, swappedBytes(wasm_i64x2_splat(held << (64 - total))), 0);
  list->bits = total & 7;
  list->held = held & ((1 << list->bits) - 1);
  return at + (total >> 3);
}

// Returns the number of complete bytes.
int EXPORT(writeGaps)(int count, GapList* state, const uint32_t* positions, const uint32_t* levels, uint8_t* payload) {
  GapList list = *state;
  uint8_t* at = payload;
  for (int i = 0; i < count; i++) {
    const uint32_t gap = positions[i] - list.next, quotient = gap >> list.parameter, stop = 1 << list.parameter;
    if (quotient < MAX_QUOTIENT) {
      at = put(&list, at, (stop | (gap & (stop - 1))) << 1 | levels[i] >> 31, quotient + list.parameter + 2);
    } else {
      at = put(&list, at, 1, MAX_QUOTIENT + 1);
      at = put(&list, at, (uint64_t)gap << 1 | levels[i] >> 31, 33);
    }
    addGap(&list, gap);
  }
  *state = list;
  return at - payload;
}

// Returns at least the next 57 bits, highest first.
static inline uint64_t peek(const uint8_t* payload, uint32_t bit) {
  return (uint64_t)wasm_i64x2_extract_lane(swappedBytes(wasm_v128_load64_zero(payload + (bit >> 3))), 0) << (bit & 7);
}

enum { TRUNCATED = -1, UNARY_TOO_LONG = -2, OUT_OF_RANGE = -3, NEEDLESS_ESCAPE = -4 };

// Returns the number of complete bytes that it has read, or an error. Bytes past `length` never affect a valid result.
int EXPORT(readGaps)(int count, GapList* state, uint32_t* positions, int* levels, const uint8_t* payload, int length) {
  GapList list = *state;
  uint32_t bit = list.bits;
  for (int i = 0; i < count; i++) {
    const uint64_t word = peek(payload, bit);
    const uint32_t zeros = __builtin_clzll(word | 1);
    if (zeros > MAX_QUOTIENT) return bit + MAX_QUOTIENT >= 8 * length ? TRUNCATED : UNARY_TOO_LONG;
    const int isPlain = zeros == MAX_QUOTIENT, bits = (isPlain ? 32 : list.parameter) + 1;
    const uint64_t rest = (isPlain ? peek(payload, bit + zeros + 1) : word << (zeros + 1)) >> (64 - bits);
    const uint32_t gap = (isPlain ? 0 : zeros << list.parameter) + (uint32_t)(rest >> 1);
    bit += zeros + 1 + bits;
    if (bit > 8 * length) return TRUNCATED;
    // Each gap must leave room for the entries after it.
    if (gap > list.end - list.next - list.remaining--) return OUT_OF_RANGE;
    if (isPlain && gap >> list.parameter < MAX_QUOTIENT) return NEEDLESS_ESCAPE;
    positions[i] = list.next + gap;
    levels[i] = 1 - 2 * (int)(rest & 1);
    addGap(&list, gap);
  }
  list.bits = bit & 7;
  *state = list;
  return bit >> 3;
}
