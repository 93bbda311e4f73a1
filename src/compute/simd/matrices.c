// Kernels for float32 matrices of any width. matrices.ts documents them. Their arrays are not padded.
#define TILE_ROWS 4
#define TILE_COLUMNS 8
#define PANEL_COLUMNS 64
#define MUL_ADD(sum, a, b) wasm_f32x4_add(sum, wasm_f32x4_mul(a, b))

static inline int smaller(int a, int b) { return a < b ? a : b; }

// Copies up to TILE_COLUMNS columns, so that the inner loop reads them in order.
static void packStrip(float* strip, const float* b, int depth, int columns, int rowStride, int columnStride) {
  for (int k = 0; k < depth; k++, strip += TILE_COLUMNS, b += rowStride) {
    if (columns == TILE_COLUMNS && columnStride == 1) EACH(j, TILE_COLUMNS) STORE(strip + j, LOAD(b + j));
    else for (int j = 0; j < TILE_COLUMNS; j++) strip[j] = j < columns ? b[j * columnStride] : 0;
  }
}

static inline void storeRow(float* into, v128_t low, v128_t high, int columns) {
  if (columns == TILE_COLUMNS) {
    STORE(into, low);
    STORE(into + 4, high);
    return;
  }
  for (int j = 0; j < columns; j++) {
    into[j] = wasm_f32x4_extract_lane(low, 0);
    low = wasm_i32x4_shuffle(low, high, 1, 2, 3, 4);
    high = wasm_i32x4_shuffle(high, high, 1, 2, 3, 3);
  }
}

// The eight sums stay in registers only if this is a function of its own. Missing rows repeat the last one.
__attribute__((noinline)) static void multiplyTile(
  float* c, int stride, int rows, int columns, const float* a, int aRows, int aColumns, const float* strip, int depth) {
  const float *a1 = a + smaller(1, rows - 1) * aRows, *a2 = a + smaller(2, rows - 1) * aRows, *a3 = a + (rows - 1) * aRows;
  v128_t low0 = wasm_f32x4_splat(0), low1 = low0, low2 = low0, low3 = low0;
  v128_t high0 = low0, high1 = low0, high2 = low0, high3 = low0;
#pragma clang loop unroll(disable)
  for (int at = 0; depth > 0; depth--, at += aColumns, strip += TILE_COLUMNS) {
    const v128_t low = LOAD(strip), high = LOAD(strip + 4);
    v128_t factor = wasm_v128_load32_splat(a + at);
    low0 = MUL_ADD(low0, factor, low), high0 = MUL_ADD(high0, factor, high);
    factor = wasm_v128_load32_splat(a1 + at);
    low1 = MUL_ADD(low1, factor, low), high1 = MUL_ADD(high1, factor, high);
    factor = wasm_v128_load32_splat(a2 + at);
    low2 = MUL_ADD(low2, factor, low), high2 = MUL_ADD(high2, factor, high);
    factor = wasm_v128_load32_splat(a3 + at);
    low3 = MUL_ADD(low3, factor, low), high3 = MUL_ADD(high3, factor, high);
  }
  storeRow(c, low0, high0, columns);
  if (rows > 1) storeRow(c + stride, low1, high1, columns);
  if (rows > 2) storeRow(c + 2 * stride, low2, high2, columns);
  if (rows > 3) storeRow(c + 3 * stride, low3, high3, columns);
}

// `aRows` and the like are strides.
void EXPORT(matmul)(
  int rows, int columns, int depth, float* c, const float* a, int aRows, int aColumns, const float* b, int bRows,
  int bColumns, float* panel) {
  for (int first = 0; first < columns; first += PANEL_COLUMNS) {
    const int width = smaller(PANEL_COLUMNS, columns - first);
    for (int j = 0; j < width; j += TILE_COLUMNS)
      packStrip(panel + j * depth, b + (first + j) * bColumns, depth, smaller(TILE_COLUMNS, width - j), bRows, bColumns);
    for (int i = 0; i < rows; i += TILE_ROWS) {
      for (int j = 0; j < width; j += TILE_COLUMNS) {
        multiplyTile(
          c + i * columns + first + j, columns, smaller(TILE_ROWS, rows - i), smaller(TILE_COLUMNS, width - j),
          a + i * aRows, aRows, aColumns, panel + j * depth, depth);
      }
    }
  }
}

void EXPORT(addMultiple)(int count, float* into, const float* values, float factor) {
  EACH(i, count & ~3) STORE(into + i, MUL_ADD(LOAD(into + i), LOAD(values + i), wasm_f32x4_splat(factor)));
  for (int i = count & ~3; i < count; i++) into[i] += factor * values[i];
}

// Each addition waits for the one before, so it sums several rows at once.
void EXPORT(rowDots)(int rows, int columns, float* dots, const float* a, const float* b) {
  for (int first = 0; first < rows; first += TILE_ROWS) {
    int starts[TILE_ROWS];
    v128_t sums[TILE_ROWS] = {0};
    for (int r = 0; r < TILE_ROWS; r++) starts[r] = smaller(first + r, rows - 1) * columns;
    EACH(i, columns & ~3) {
      for (int r = 0; r < TILE_ROWS; r++) sums[r] = MUL_ADD(sums[r], LOAD(a + starts[r] + i), LOAD(b + starts[r] + i));
    }
#pragma clang loop unroll(full)
    for (int r = 0; r < TILE_ROWS; r++) {
      float sum = floatLaneSum(sums[r]);
      for (int i = columns & ~3; i < columns; i++) sum += a[starts[r] + i] * b[starts[r] + i];
      dots[smaller(first + r, rows - 1)] = sum;
    }
  }
}

// What decays below this would have subnormal squares, which are a hundred times as slow.
#define NEGLIGIBLE 0x1p-60f

void EXPORT(combineRows)(int rows, int columns, float* a, const float* b, const float* c, const float* factors) {
  for (int row = 0; row < rows; row++, a += columns, b += columns, c += columns, factors += 3) {
    const float ofA = factors[0], ofB = factors[1], ofC = factors[2];
    EACH(i, columns & ~3) {
      v128_t sum = wasm_f32x4_mul(LOAD(a + i), wasm_f32x4_splat(ofA));
      sum = MUL_ADD(MUL_ADD(sum, LOAD(b + i), wasm_f32x4_splat(ofB)), LOAD(c + i), wasm_f32x4_splat(ofC));
      STORE(a + i, wasm_v128_and(sum, wasm_i32x4_gt(magnitudeBits(sum), wasm_f32x4_splat(NEGLIGIBLE))));
    }
    for (int i = columns & ~3; i < columns; i++) {
      const float sum = ofA * a[i] + ofB * b[i] + ofC * c[i];
      a[i] = __builtin_fabsf(sum) <= NEGLIGIBLE ? 0 : sum;
    }
  }
}
