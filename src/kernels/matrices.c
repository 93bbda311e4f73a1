// Kernels for float32 matrices of any width. matrices.ts documents them.
#define TILE_ROWS 4
#define TILE_COLUMNS (2 * LANES)
#define PANEL_COLUMNS 64

// Copies up to TILE_COLUMNS columns, so that the inner loop reads them in order.
static void packStrip(float* strip, const float* b, int depth, int columns, int rowStride, int columnStride) {
  for (int k = 0; k < depth; k++, strip += TILE_COLUMNS, b += rowStride) {
    if (columnStride == 1) UNROLLED(j, 2) FLOATS(strip + j * LANES) = loadFirst(b + j * LANES, columns - j * LANES);
    else for (int j = 0; j < TILE_COLUMNS; j++) strip[j] = j < columns ? b[j * columnStride] : 0;
  }
}

static inline void storeRow(float* into, Floats low, Floats high, int columns) {
  storeFirst(into, low, columns);
  storeFirst(into + LANES, high, columns - LANES);
}

// The eight sums stay in registers only if this is a function of its own. Missing rows repeat the last one.
__attribute__((noinline)) static void multiplyTile(
  float* c, int stride, int rows, int columns, const float* a, int aRows, int aColumns, const float* strip, int depth) {
  const float* row[TILE_ROWS];
  Floats low[TILE_ROWS], high[TILE_ROWS];
  UNROLLED(i, TILE_ROWS) row[i] = a + smaller(i, rows - 1) * aRows, low[i] = high[i] = 0;
#pragma clang loop unroll(disable)
  for (int at = 0; depth > 0; depth--, at += aColumns, strip += TILE_COLUMNS)
    UNROLLED(i, TILE_ROWS) low[i] += row[i][at] * FLOATS(strip), high[i] += row[i][at] * FLOATS(strip + LANES);
  UNROLLED(i, TILE_ROWS) if (i < rows) storeRow(c + i * stride, low[i], high[i], columns);
}

// `aRows` and the like are strides.
void KERNEL(matmul)(
  float* c, float* panel, const float* a, const float* b, int rows, int columns, int depth, int aRows, int aColumns,
  int bRows, int bColumns) {
  for (int first = 0; first < columns; first += PANEL_COLUMNS) {
    const int width = smaller(PANEL_COLUMNS, columns - first);
    for (int j = 0; j < width; j += TILE_COLUMNS)
      packStrip(panel + j * depth, b + (first + j) * bColumns, depth, width - j, bRows, bColumns);
    for (int i = 0; i < rows; i += TILE_ROWS) {
      for (int j = 0; j < width; j += TILE_COLUMNS) {
        float* tile = c + i * columns + first + j;
        multiplyTile(tile, columns, rows - i, width - j, a + i * aRows, aRows, aColumns, panel + j * depth, depth);
      }
    }
  }
}

// The sums are blocked as in trainer/compute/kernels/kernels.cc, which makes the results equal to the bit.
#define BLOCK_DEPTH 256

void KERNEL(layerMatmul)(
  float* c, float* strip, const float* a, const float* b, const float* bias, int rows, int columns, int depth, int aRows,
  int aColumns, int bRows, int bColumns, int hasBias, int relu) {
  for (int j = 0; j < columns; j += TILE_COLUMNS) {
    for (int k = 0; k < depth; k += BLOCK_DEPTH) {
      const int length = smaller(BLOCK_DEPTH, depth - k), isLast = k + length == depth;
      packStrip(strip, b + k * bRows + j * bColumns, length, columns - j, bRows, bColumns);
      for (int i = 0; i < rows; i += TILE_ROWS) {
        float tile[TILE_ROWS * TILE_COLUMNS];
        const int height = smaller(TILE_ROWS, rows - i);
        multiplyTile(tile, TILE_COLUMNS, height, TILE_COLUMNS, a + i * aRows + k * aColumns, aRows, aColumns, strip, length);
        for (int row = 0; row < height; row++) UNROLLED(half, 2) {
          const int column = j + half * LANES, count = columns - column;
          float* into = c + (i + row) * columns + column;
          Floats value = FLOATS(tile + row * TILE_COLUMNS + half * LANES);
          if (k > 0) value += loadFirst(into, count);
          if (isLast && hasBias) value += loadFirst(bias + column, count);
          if (isLast && relu) value = (Floats)((Ints)value & ~(value < 0));
          storeFirst(into, value, count);
        }
      }
    }
  }
}

void KERNEL(addRows)(float* into, const float* matrix, const float* routes, int rows, int columns) {
  for (int row = 0; row < rows; row++, matrix += columns, routes += 2) {
    float* sum = into + (int)routes[0] * columns;
    const float factor = routes[1];
    int i = 0;
    for (; i + LANES <= columns; i += LANES) PREFETCH_AHEAD(matrix + i), FLOATS(sum + i) += factor * FLOATS(matrix + i);
    for (; i < columns; i++) sum[i] += factor * matrix[i];
  }
}

// Adds up the squares of the whole quads in some rows. Each addition waits for the one before, so it sums several at once.
static inline void addSquares(Quad sums[TILE_ROWS], const float* matrix, int rows, int columns) {
  const float* row[TILE_ROWS];
  UNROLLED(r, TILE_ROWS) row[r] = matrix + smaller(r, rows - 1) * columns, sums[r] = 0;
  for (int i = 0; i + 4 <= columns; i += 4) {
    __builtin_prefetch(matrix + TILE_ROWS * (columns + i));
    UNROLLED(r, TILE_ROWS) sums[r] += QUAD(row[r] + i) * QUAD(row[r] + i);
  }
}

void KERNEL(rowEnergies)(float* energies, const float* matrix, int rows, int columns) {
  for (int first = 0; first < rows; first += TILE_ROWS, matrix += TILE_ROWS * columns) {
    Quad sums[TILE_ROWS];
    addSquares(sums, matrix, rows - first, columns);
    UNROLLED(r, TILE_ROWS) if (first + r < rows) {
      float sum = quadSum(sums[r]);
      for (int i = r * columns + (columns & ~3); i < (r + 1) * columns; i++) sum += matrix[i] * matrix[i];
      energies[first + r] = sum;
    }
  }
}

// Most rows of a sparse table are untouched. Any other row usually differs in its first vector.
static inline int isSameRow(const float* before, const float* after, int columns) {
  for (int i = 0; i < columns; i += LANES) {
    PREFETCH_AHEAD(before + i);
    if (SIGN_BITS(loadFirst(after + i, columns - i) - loadFirst(before + i, columns - i) != 0)) return 0;
  }
  return 1;
}

void KERNEL(subtractRows)(
  float* change, float* energies, float* cosines, const float* before, const float* after, const float* skipped, int rows,
  int columns) {
  for (int row = 0; row < rows; row++, change += columns, before += columns, after += columns) {
    if (skipped[row] != 0 || isSameRow(before, after, columns)) {
      for (int i = 0; i < columns; i += LANES) PREFETCH_AHEAD(change + i), storeFirst(change + i, 0, columns - i);
      energies[row] = cosines[row] = 0;
      continue;
    }
    Quad squares = 0, dots = 0, sizes = 0;
    int i = 0;
    for (; i + 4 <= columns; i += 4) {
      PREFETCH_AHEAD(before + i), PREFETCH_AHEAD(after + i), PREFETCH_AHEAD(change + i);
      const Quad weight = QUAD(before + i), step = QUAD(change + i) = QUAD(after + i) - weight;
      squares += step * step, dots += step * weight, sizes += weight * weight;
    }
    float energy = quadSum(squares), dot = quadSum(dots), size = quadSum(sizes);
    for (; i < columns; i++) {
      const float weight = before[i], step = change[i] = after[i] - weight;
      energy += step * step, dot += step * weight, size += weight * weight;
    }
    energies[row] = energy;
    cosines[row] = dot == 0 ? 0 : dot / __builtin_sqrt((double)energy * size);
  }
}

// What decays below this would have subnormal squares, which are a hundred times as slow.
#define NEGLIGIBLE 0x1p-60f

void KERNEL(combineRows)(
  float* a, float* energies, const float* b, const float* c, const float* factors, int rows, int columns) {
  for (int row = 0; row < rows; row++, a += columns, b += columns, c += columns, factors += 3) {
    const float ofA = factors[0], ofB = factors[1], ofC = factors[2];
    const int isUnchanged = ofA == 1 && ofB == 0 && ofC == 0;
    int i = isUnchanged ? columns : 0;
    for (; i + LANES <= columns; i += LANES) {
      PREFETCH_AHEAD(b + i), PREFETCH_AHEAD(c + i);
      const Floats sum = ofA * FLOATS(a + i) + ofB * FLOATS(b + i) + ofC * FLOATS(c + i);
      INTS(a + i) = (Ints)sum & ~(__builtin_elementwise_abs(sum) <= NEGLIGIBLE);
    }
    for (; i < columns; i++) {
      const float sum = ofA * a[i] + ofB * b[i] + ofC * c[i];
      a[i] = __builtin_fabsf(sum) <= NEGLIGIBLE ? 0 : sum;
    }
    const int earlier = row % TILE_ROWS;
    if (earlier == TILE_ROWS - 1 || row == rows - 1)
      rowEnergies(energies + row - earlier, a - earlier * columns, 1 + earlier, columns);
  }
}

void KERNEL(maskRows)(float* a, const float* mask, int rows, int columns) {
  for (int row = 0; row < rows; row++, a += columns, mask += columns) {
    int hasZero = 0, i;
    for (i = 0; i < columns; i++) hasZero |= mask[i] == 0;
    if (!hasZero) continue;
    float before, after;
    rowEnergies(&before, a, 1, columns);
    for (i = 0; i < columns; i++) a[i] = mask[i] == 0 ? 0 : a[i];
    rowEnergies(&after, a, 1, columns);
    const float factor = after > 0x1p-20f * before ? before / after : 1;
    for (i = 0; i < columns; i++) a[i] *= factor;
  }
}

// These three use double precision, as JavaScript would.
void KERNEL(addColumnSquares)(double* sums, const float* matrix, int rows, int columns) {
  for (int row = 0; row < rows; row++, matrix += columns)
    for (int i = 0; i < columns; i++) sums[i] += (double)matrix[i] * matrix[i];
}

void KERNEL(addScaledColumns)(float* into, const float* matrix, const double* factors, int rows, int columns) {
  for (int row = 0; row < rows; row++, into += columns, matrix += columns)
    for (int i = 0; i < columns; i++) into[i] += factors[i] * matrix[i];
}

// A row of `sums` stays in the cache while this many rows of the matrix are added to it.
#define OUTER_ROWS 16

void KERNEL(addOuterProducts)(double* sums, const float* matrix, int rows, int columns) {
  for (; rows > 0; rows -= OUTER_ROWS, matrix += OUTER_ROWS * columns) {
    for (int i = 0; i < columns; i++) {
      double* sum = sums + i * columns;
      for (const float* row = matrix; row < matrix + smaller(OUTER_ROWS, rows) * columns; row += columns) {
        const double value = row[i];
        if (value != 0) for (int j = 0; j <= i; j++) sum[j] += value * row[j];
      }
    }
  }
}
