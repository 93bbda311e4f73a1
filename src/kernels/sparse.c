// The product with a sparse matrix. sparse-matrix.ts documents its format, and sparse-product.ts the operands.
//
// A tile of rows is first laid out by feature, so that one weight multiplies whole vectors. Each output sums its terms in
// the order of the inputs, so its bits depend on neither the width of a tile nor the number of threads.
enum { SLICE = 8, PANEL_OUTPUTS = 256, BLOCK_INPUTS = 176 };
// A block of this many rows takes 22 KiB, which fits the first-level cache. Eight vectors of sums stay in registers.
enum { TILE = 32, ACCUMULATORS = 8 };
// A thread's scratch memory holds the sums of a panel, a row of zeros, and blocks of features that each follow a zero feature.
enum { ZEROS_AT = PANEL_OUTPUTS * TILE, BLOCKS_AT = ZEROS_AT + BLOCK_INPUTS, KEPT_BLOCKS = 24 };
enum { SPARSE_SCRATCH = BLOCKS_AT + KEPT_BLOCKS * (1 + BLOCK_INPUTS) * TILE };

typedef float Octet __attribute__((ext_vector_type(8), aligned(4), may_alias));
typedef int IntOctet __attribute__((ext_vector_type(8), aligned(4), may_alias));
#define OCTET(at) (*(Octet*)(at))
#define INLINED static inline __attribute__((always_inline))

typedef struct {
  int height, width, channels, filterHeight, filterWidth, strideHeight, strideWidth, top, left, outHeight, outWidth;
} Windows;

typedef struct {
  float *y, *scratch;
  const float *x, *bias, *values;
  const uint8_t* features;
  const uint8_t* targets;
  const unsigned* starts;
  Windows windows;
  int rows, outputs, relu;
  // The number of tasks among which the panels of one tile are divided.
  int parts;
} SparseProduct;

static inline int ceilingOf(int count, int unit) { return (count + unit - 1) / unit; }

// Reads four entries from each of eight rows, and returns them as four columns.
INLINED void transposeRows(Octet columns[4], const float* const rows[8], int at) {
  Octet pairs[4], mixed[4];
  UNROLLED(i, 4) pairs[i] = __builtin_shufflevector(QUAD(rows[i] + at), QUAD(rows[i + 4] + at), 0, 1, 2, 3, 4, 5, 6, 7);
  UNROLLED(i, 2) {
    mixed[i] = __builtin_shufflevector(pairs[2 * i], pairs[2 * i + 1], 0, 8, 1, 9, 4, 12, 5, 13);
    mixed[i + 2] = __builtin_shufflevector(pairs[2 * i], pairs[2 * i + 1], 2, 10, 3, 11, 6, 14, 7, 15);
  }
  UNROLLED(i, 2) {
    columns[2 * i] = __builtin_shufflevector(mixed[2 * i], mixed[2 * i + 1], 0, 1, 8, 9, 4, 5, 12, 13);
    columns[2 * i + 1] = __builtin_shufflevector(mixed[2 * i], mixed[2 * i + 1], 2, 3, 10, 11, 6, 7, 14, 15);
  }
}

// Writes `count` entries of each of eight rows as columns of a tile.
static inline void writeColumns(float* tile, int width, const float* const rows[8], int count) {
  int at = 0;
  for (; at + 4 <= count; at += 4) {
    Octet columns[4];
    transposeRows(columns, rows, at);
    UNROLLED(i, 4) OCTET(tile + (at + i) * width) = columns[i];
  }
  for (; at < count; at++) UNROLLED(i, 8) tile[at * width + i] = rows[i][at];
}

// The top left corner of a window, which may lie in the padding.
typedef struct {
  int image, row, column;
} Corner;

static void findCorners(Corner* corners, const Windows* w, int first, int count) {
  int column = first % w->outWidth, row = first / w->outWidth % w->outHeight, image = first / w->outWidth / w->outHeight;
  for (int i = 0; i < count; i++) {
    corners[i] = (Corner){image, row * w->strideHeight - w->top, column * w->strideWidth - w->left};
    if (++column == w->outWidth) column = 0, row++;
    if (row == w->outHeight) row = 0, image++;
  }
}

// Lays out the features from `first` up to `end` of `count` windows in a tile. Its other columns become zero.
static void packTile(
  const SparseProduct* p, float* block, const float* zeros, int width, const Corner* corners, int count, int first, int end) {
  const Windows w = p->windows;
  for (int i = 0; i < width; i++) block[i] = 0;
  for (int feature = first, length; feature < end; feature += length) {
    const int tap = feature / w.channels, channel = feature % w.channels, down = tap / w.filterWidth, right = tap % w.filterWidth;
    length = smaller(w.channels - channel, end - feature);
    float* tile = block + (1 + feature - first) * width;
    for (int from = 0; from < width; from += 8) {
      const float* rows[8];
      UNROLLED(i, 8) {
        rows[i] = zeros;
        if (from + i >= count) continue;
        const Corner corner = corners[from + i];
        const unsigned row = corner.row + down, column = corner.column + right;
        if (row < w.height && column < w.width)
          rows[i] = p->x + (((long)corner.image * w.height + row) * w.width + column) * w.channels + channel;
      }
      if (width > 1) writeColumns(tile + from, width, rows, length);
      else for (int at = 0; at < length; at++) tile[at] = rows[0][at];
    }
  }
}

// Adds a slice's products with a tile to their sums. A narrow tile takes several outputs at once, to hide the latency.
INLINED void multiplySlice(
  float* sums, const float* tile, const float* values, const uint8_t* features, const uint8_t* targets, int steps,
  int isFirst, const int vectors) {
  const int together = ACCUMULATORS / vectors, width = vectors * LANES;
  for (int output = 0; output < SLICE; output += together) {
    Floats sum[ACCUMULATORS];
    UNROLLED(i, ACCUMULATORS) sum[i] = isFirst ? 0 : FLOATS(sums + targets[output + i / vectors] * width + i % vectors * LANES);
#pragma clang loop unroll(disable)
    for (long at = output; at < steps * SLICE; at += SLICE)
      UNROLLED(i, ACCUMULATORS)
        sum[i] += values[at + i / vectors] * FLOATS(tile + (long)features[at + i / vectors] * width + i % vectors * LANES);
    UNROLLED(i, ACCUMULATORS) FLOATS(sums + targets[output + i / vectors] * width + i % vectors * LANES) = sum[i];
  }
}

// With a single row, the lanes are the outputs of the slice.
INLINED void multiplySliceByRow(
  float* sums, const float* row, const float* values, const uint8_t* features, const uint8_t* targets, int steps, int isFirst) {
  Octet sum, inputs;
  UNROLLED(i, SLICE) sum[i] = isFirst ? 0 : sums[targets[i]];
  for (; steps > 0; steps--, values += SLICE, features += SLICE) {
    UNROLLED(i, SLICE) inputs[i] = row[features[i]];
    sum += OCTET(values) * inputs;
  }
  UNROLLED(i, SLICE) sums[targets[i]] = sum[i];
}

static void multiplyBlock(const SparseProduct* p, float* sums, const float* tile, int width, int block, int outputs, int isFirst) {
  const int first = block * (PANEL_OUTPUTS / SLICE);
  for (int slice = first; slice < first + ceilingOf(outputs, SLICE); slice++) {
    const long start = (long)p->starts[slice] * SLICE;
    const int steps = p->starts[slice + 1] - p->starts[slice];
#define OPERANDS sums, tile, p->values + start, p->features + start, p->targets + slice * SLICE, steps, isFirst
    if (width == 1) multiplySliceByRow(OPERANDS);
    else if (width == TILE) multiplySlice(OPERANDS, TILE / LANES);
    else if (width == TILE / 2) multiplySlice(OPERANDS, TILE / 2 / LANES);
    else multiplySlice(OPERANDS, larger(1, TILE / 4 / LANES));
#undef OPERANDS
  }
}

// Writes the sums of a panel as rows, with the bias and the activation. As in the dense product, NaN passes a ReLU.
static void unpackSums(const SparseProduct* p, float* y, const float* sums, const float* bias, int width, int count, int outputs) {
  const int whole = width == 1 ? 0 : outputs & -8, relu = -p->relu;
  const long stride = p->outputs;
  for (int row = 0; row < count; row += 4) {
    for (int output = 0; output < whole; output += 8) {
      const float* from[8];
      Octet rows[4];
      UNROLLED(i, 8) from[i] = sums + (output + i) * width;
      transposeRows(rows, from, row);
      UNROLLED(i, 4) if (row + i < count) {
        const Octet value = rows[i] + OCTET(bias + output);
        OCTET(y + (row + i) * stride + output) = (Octet)((IntOctet)value & ~((value < 0) & relu));
      }
    }
  }
  for (int row = 0; row < count; row++) {
    for (int output = whole; output < outputs; output++) {
      const float value = sums[output * width + row] + bias[output];
      y[row * stride + output] = relu && value < 0 ? 0 : value;
    }
  }
}

// Computes some panels for one tile of rows.
static void sparseTask(const void* product, int task, int thread) {
  const SparseProduct* p = product;
  float* scratch = p->scratch + (long)thread * SPARSE_SCRATCH;
  const int firstRow = task / p->parts * TILE, count = smaller(TILE, p->rows - firstRow), part = task % p->parts;
  const int inputs = p->windows.filterHeight * p->windows.filterWidth * p->windows.channels;
  const int blocks = ceilingOf(inputs, BLOCK_INPUTS), panels = ceilingOf(p->outputs, PANEL_OUTPUTS);
  const int firstPanel = panels * part / p->parts, endPanel = panels * (part + 1) / p->parts;
  int width = count == 1 ? 1 : larger(8, LANES);
  while (width < count) width *= 2;
  Corner corners[TILE];
  findCorners(corners, &p->windows, firstRow, count);
  for (int i = 0; i < smaller(BLOCK_INPUTS, p->windows.channels); i += LANES) FLOATS(scratch + ZEROS_AT + i) = 0;
  for (int panel = firstPanel; panel < endPanel; panel++) {
    const int first = panel * PANEL_OUTPUTS, outputs = smaller(PANEL_OUTPUTS, p->outputs - first);
    for (int block = 0; block < blocks; block++) {
      const int isKept = blocks <= KEPT_BLOCKS, end = smaller(inputs, (block + 1) * BLOCK_INPUTS);
      float* tile = scratch + BLOCKS_AT + isKept * block * (1 + BLOCK_INPUTS) * width;
      if (!isKept || panel == firstPanel) packTile(p, tile, scratch + ZEROS_AT, width, corners, count, block * BLOCK_INPUTS, end);
      multiplyBlock(p, scratch, tile, width, panel * blocks + block, outputs, block == 0);
    }
    unpackSums(p, p->y + (long)firstRow * p->outputs + first, scratch, p->bias + first, width, count, outputs);
  }
}

void KERNEL(sparseProduct)(
  float* y, float* scratch, const float* x, const float* bias, const float* values, const uint8_t* features,
  const uint8_t* targets, const unsigned* starts, const Windows* windows, int rows, int outputs, int relu, int threads) {
  const int tiles = ceilingOf(rows, TILE);
  // Two tasks for each thread even out the load.
  const int parts = threads == 1 ? 1 : smaller(ceilingOf(outputs, PANEL_OUTPUTS), ceilingOf(2 * threads, tiles));
  const SparseProduct product = {y, scratch, x, bias, values, features, targets, starts, *windows, rows, outputs, relu, parts};
  runTasks(sparseTask, &product, tiles * parts, threads);
}
