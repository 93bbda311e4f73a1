// A matrix product with int16 factors, of which one instruction multiplies twice as many as of floats. Each row of the left
// factor and each column of the right one is scaled to this L2 norm, so no sum overflows (Cauchy-Schwarz).
#define QUANTIZED_NORM 32000.0f
// Squares that underflow add up to less than this.
#define LEAST_ENERGY 0x1p-100f

// A strip holds four rows or columns. Its first vector has their units, and each further one the next two entries of each.
static inline int stripLength(int depth) { return 1 + 4 * ((depth + 7) / 8); }

static inline v128_t unitsOf(v128_t energies) {
  const v128_t norms = wasm_f32x4_sqrt(wasm_f32x4_add(energies, wasm_f32x4_splat(LEAST_ENERGY)));
  return wasm_f32x4_div(norms, wasm_f32x4_splat(QUANTIZED_NORM));
}

// Floats near the added constant are one apart, so the low bits of the sum are the rounded product.
static inline v128_t toInt16(v128_t low, v128_t high, v128_t scale) {
  const v128_t shift = wasm_f32x4_splat(0x1.8p23f);
  return wasm_i16x8_narrow_i32x4(
    wasm_i32x4_sub(MUL_ADD(shift, low, scale), shift), wasm_i32x4_sub(MUL_ADD(shift, high, scale), shift));
}

static inline v128_t loadBefore(const float* row, int at, int end) {
  return at + 4 <= end ? LOAD(row + at) : wasm_v128_and(LOAD(row + at), isEntry(at, end));
}

// Missing rows repeat the last one.
__attribute__((noinline)) static void packRows(v128_t* strip, const float* matrix, int rows, int depth) {
  const float* row[4];
  v128_t sums[4] = {0}, scales[4], q[4];
  for (int i = 0; i < 4; i++) row[i] = matrix + smaller(i, rows - 1) * depth;
  EACH(k, depth) {
    for (int i = 0; i < 4; i++) sums[i] = MUL_ADD(sums[i], loadBefore(row[i], k, depth), loadBefore(row[i], k, depth));
  }
  *strip = unitsOf(wasm_f32x4_make(floatLaneSum(sums[0]), floatLaneSum(sums[1]), floatLaneSum(sums[2]), floatLaneSum(sums[3])));
  for (int i = 0; i < 4; i++) scales[i] = wasm_f32x4_div(wasm_f32x4_splat(1), wasm_v128_load32_splat((float*)strip + i));
  for (int k = 0; k < depth; k += 8, strip += 4) {
    for (int i = 0; i < 4; i++) q[i] = toInt16(loadBefore(row[i], k, depth), loadBefore(row[i], k + 4, depth), scales[i]);
    const v128_t a = wasm_i32x4_shuffle(q[0], q[1], 0, 4, 1, 5), b = wasm_i32x4_shuffle(q[2], q[3], 0, 4, 1, 5);
    const v128_t c = wasm_i32x4_shuffle(q[0], q[1], 2, 6, 3, 7), d = wasm_i32x4_shuffle(q[2], q[3], 2, 6, 3, 7);
    strip[1] = wasm_i64x2_shuffle(a, b, 0, 2), strip[2] = wasm_i64x2_shuffle(a, b, 1, 3);
    strip[3] = wasm_i64x2_shuffle(c, d, 0, 2), strip[4] = wasm_i64x2_shuffle(c, d, 1, 3);
  }
}

// Packs all columns. It reads eight rows at a time, in order. Missing rows repeat the last one, and meet zeros on the left.
__attribute__((noinline)) static void packColumns(v128_t* strips, const float* matrix, int columns, int depth, float* scales) {
  const int length = stripLength(depth);
  EACH(j, columns) STORE(scales + j, wasm_f32x4_splat(0));
  for (const float* row = matrix; row < matrix + depth * columns; row += columns)
    EACH(j, columns) STORE(scales + j, MUL_ADD(LOAD(scales + j), LOAD(row + j), LOAD(row + j)));
  EACH(j, columns) {
    strips[j / 4 * length] = unitsOf(LOAD(scales + j));
    STORE(scales + j, wasm_f32x4_div(wasm_f32x4_splat(1), strips[j / 4 * length]));
  }
  for (int k = 0; k < depth; k += 8) {
    const float* row[8];
    for (int i = 0; i < 8; i++) row[i] = matrix + smaller(k + i, depth - 1) * columns;
    v128_t* into = strips + 1 + k / 2;
    for (int j = 0; j < columns; j += 4, into += length) {
      const v128_t scale = LOAD(scales + j);
      for (int i = 0; i < 8; i += 4) {
        const v128_t even = toInt16(LOAD(row[i] + j), LOAD(row[i + 2] + j), scale);
        const v128_t odd = toInt16(LOAD(row[i + 1] + j), LOAD(row[i + 3] + j), scale);
        into[i / 2] = wasm_i16x8_shuffle(even, odd, 0, 8, 1, 9, 2, 10, 3, 11);
        into[i / 2 + 1] = wasm_i16x8_shuffle(even, odd, 4, 12, 5, 13, 6, 14, 7, 15);
      }
    }
  }
}

static inline v128_t toFloats(v128_t sums, v128_t leftUnit, v128_t rightUnits) {
  return wasm_f32x4_mul(wasm_f32x4_mul(wasm_f32x4_convert_i32x4(sums), leftUnit), rightUnits);
}

// Multiplies a strip of the left factor with two of the right one.
__attribute__((noinline)) static void multiplyStrips(
  float* c, int stride, int rows, int columns, const v128_t* left, const v128_t* right, int length) {
  v128_t low[4] = {0}, high[4] = {0};
#pragma clang loop unroll(disable)
  for (int k = 1; k < length; k++) {
    for (int i = 0; i < 4; i++) {
      const v128_t pair = wasm_v128_load32_splat((const int*)(left + k) + i);
      low[i] = wasm_i32x4_add(low[i], wasm_i32x4_dot_i16x8(pair, right[k]));
      high[i] = wasm_i32x4_add(high[i], wasm_i32x4_dot_i16x8(pair, right[length + k]));
    }
  }
#pragma clang loop unroll(full)
  for (int i = 0; i < 4; i++) {
    const v128_t unit = wasm_v128_load32_splat((const float*)left + i);
    if (i < rows) storeRow(c + i * stride, toFloats(low[i], unit, right[0]), toFloats(high[i], unit, right[length]), columns);
  }
}

void EXPORT(int16Matmul)(
  int rows, int columns, int depth, float* c, const float* a, const float* b, int isTransposed, v128_t* left, v128_t* right) {
  const int length = stripLength(depth);
  // The product's memory is free until the first tile is stored.
  if (!isTransposed) packColumns(right, b, columns, depth, c);
  else EACH(j, columns) packRows(right + j / 4 * length, b + j * depth, columns - j, depth);
  EACH(i, rows) {
    packRows(left, a + i * depth, rows - i, depth);
    for (int j = 0; j < columns; j += TILE_COLUMNS)
      multiplyStrips(c + i * columns + j, columns, rows - i, smaller(TILE_COLUMNS, columns - j), left, right + j / 4 * length, length);
  }
}
