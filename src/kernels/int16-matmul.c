// A matrix product with int16 factors, of which one instruction multiplies twice as many as of floats. Each row of the left
// factor and each column of the right one is scaled to this L2 norm, so no sum overflows (Cauchy-Schwarz).
#define QUANTIZED_NORM 32000.0f
// Squares that underflow add up to less than this.
#define LEAST_ENERGY 0x1p-100f
// A left factor with up to this many rows is packed at once, so that the right one is read only once.
#define FEW_ROWS 32

// A packed row has its unit in the first word, and two entries in each further one. A strip of the right factor
// interleaves the words of TILE_COLUMNS packed columns.
static inline int packedWords(int depth) { return 1 + (depth + 1) / 2; }

static inline float unitOf(float energy) { return __builtin_sqrtf(energy + LEAST_ENERGY) / QUANTIZED_NORM; }

// Floats near the added constant are one apart, so the low bits of the sum are the rounded product.
static inline Ints toIntegers(Floats values, Floats scale) {
  const Floats shift = 0x1.8p23f;
  return (Ints)(shift + values * scale) - (Ints)shift;
}

// Packs TILE_ROWS rows, of which missing ones repeat the last. It may write a vector beyond them.
__attribute__((noinline)) static void packRows(int* packed, const float* matrix, int rows, int depth) {
  Quad sums[TILE_ROWS];
  addSquares(sums, matrix, rows, depth);
  UNROLLED(r, TILE_ROWS) {
    const float* row = matrix + smaller(r, rows - 1) * depth;
    int* words = packed + r * packedWords(depth);
    const Quad rest = loadFirst(row + (depth & ~3), depth & 3).xyzw;
    const float unit = unitOf(quadSum(sums[r] + rest * rest));
    const Floats scale = 1 / unit;
    *(float*)words++ = unit;
    int k = 0;
    for (; k + 2 * LANES <= depth; k += 2 * LANES, words += LANES)
      INTS(words) = NARROW(toIntegers(FLOATS(row + k), scale), toIntegers(FLOATS(row + k + LANES), scale));
    if (k == depth) continue;
    const Floats low = loadFirst(row + k, depth - k), high = loadFirst(row + k + LANES, depth - k - LANES);
    INTS(words) = NARROW(toIntegers(low, scale), toIntegers(high, scale));
  }
}

static inline int* columnIn(int* strips, int column, int depth) {
  return strips + column / TILE_COLUMNS * TILE_COLUMNS * packedWords(depth) + column % TILE_COLUMNS;
}

static void packTransposed(int* strips, const float* matrix, int columns, int depth, int* rows) {
  const int words = packedWords(depth);
  for (int j = 0; j < columns; j += TILE_ROWS) {
    int* into = columnIn(strips, j, depth);
    packRows(rows, matrix + j * depth, columns - j, depth);
    for (int k = 0; k < words; k++) UNROLLED(r, TILE_ROWS) into[k * TILE_COLUMNS + r] = rows[r * words + k];
  }
}

// It reads eight rows at a time, in order. A missing row repeats the last one, and meets a zero on the left.
__attribute__((noinline)) static void packColumns(int* strips, const float* matrix, int columns, int depth, float* scales) {
  for (int j = 0; j < columns; j += LANES) FLOATS(scales + j) = 0;
  for (const float* row = matrix; row < matrix + depth * columns; row += columns) {
    for (int j = 0; j < columns; j += LANES) {
      const Floats values = loadFirst(row + j, columns - j);
      PREFETCH_AHEAD(row + j), FLOATS(scales + j) += values * values;
    }
  }
  for (int j = 0; j < columns; j++) scales[j] = 1 / (*(float*)columnIn(strips, j, depth) = unitOf(scales[j]));
  for (int first = 0; first < depth; first += 8) {
    for (int j = 0; j < columns; j += LANES) {
      int* into = columnIn(strips, j, depth) + (1 + first / 2) * TILE_COLUMNS;
      const Floats scale = FLOATS(scales + j);
      for (int k = first; k < smaller(first + 8, depth); k += 2, into += TILE_COLUMNS) {
        const Ints even = toIntegers(loadFirst(matrix + k * columns + j, columns - j), scale);
        const Ints odd = toIntegers(loadFirst(matrix + smaller(k + 1, depth - 1) * columns + j, columns - j), scale);
        __builtin_prefetch(into + 4 * TILE_COLUMNS, 1, 2);
        INTS(into) = (even & 0xffff) | odd << 16;
      }
    }
  }
}

__attribute__((noinline)) static void multiplyPacked(
  float* c, int stride, int rows, int columns, const int* left, const int* strip, int words) {
  Ints low[TILE_ROWS], high[TILE_ROWS];
  UNROLLED(i, TILE_ROWS) low[i] = high[i] = 0;
  UNROLLED(i, TILE_ROWS) UNROLLED(j, LANES / 8) __builtin_prefetch(c + (i + TILE_ROWS) * stride + 16 * j, 1, 2);
#pragma clang loop unroll_count(LANES == 4 ? 1 : 2)
  for (int k = 1; k < words; k++) {
    UNROLLED(i, TILE_ROWS) {
      const Ints pair = left[i * words + k];
      low[i] += PAIR_DOTS(pair, INTS(strip + k * TILE_COLUMNS));
      high[i] += PAIR_DOTS(pair, INTS(strip + k * TILE_COLUMNS + LANES));
    }
  }
  UNROLLED(i, TILE_ROWS) if (i < rows) {
    const float unit = *(const float*)(left + i * words);
    const Floats lows = __builtin_convertvector(low[i], Floats), highs = __builtin_convertvector(high[i], Floats);
    storeRow(c + i * stride, lows * unit * FLOATS(strip), highs * unit * FLOATS(strip + LANES), columns);
  }
}

void KERNEL(int16Matmul)(
  float* c, int* left, int* right, float* scales, const float* a, const float* b, int rows, int columns, int depth,
  int isTransposed) {
  const int words = packedWords(depth), atOnce = rows <= FEW_ROWS ? rows : TILE_ROWS;
  // Missing columns get a unit, because a leftover subnormal would be slow.
  for (int j = columns; j % TILE_COLUMNS != 0; j++) *columnIn(right, j, depth) = 0;
  if (isTransposed) packTransposed(right, b, columns, depth, left);
  else packColumns(right, b, columns, depth, scales);
  for (; rows > 0; rows -= atOnce, a += atOnce * depth, c += atOnce * columns) {
    for (int i = 0; i < atOnce; i += TILE_ROWS) packRows(left + i * words, a + i * depth, rows - i, depth);
    for (int j = 0; j < columns; j += TILE_COLUMNS) {
      for (int i = 0; i < atOnce; i += TILE_ROWS)
        multiplyPacked(c + i * columns + j, columns, rows - i, columns - j, left + i * words, right + j * words, words);
    }
  }
}
