// Compute kernels on plain float32 memory. This file has the matrix products, and includes the other kernels at its end.
// It is compiled to WebAssembly (the portable kernels) and once per native instruction set. LANES is the SIMD width in
// floats. The kernels do not allocate: the caller provides scratch memory.
#ifndef LANES
#define LANES 4
#endif
#ifndef TILE_ROWS
#define TILE_ROWS 4
#endif
#ifndef KERNEL_SET
#define KERNEL_SET portable
#endif
#ifdef __wasm__
#define KERNEL(name) extern "C" __attribute__((export_name(#name))) void name
#else
#define KERNEL(name) static void name
#endif

namespace KERNEL_SET {
namespace {

/** Describes a parallel loop. Its parts must write to disjoint memory. */
struct Parts {
  /** Number of items, such as rows or images. */
  int count;
  /** Each part starts at a multiple of this number. */
  int step;
  /** Cost of one item, in multiplications or their equivalent. */
  long cost;
  /** Number of floats of scratch memory that each part needs. */
  long scratch;
};

#ifdef __wasm__
/** Calls `work(from, to, scratch)` for all items. The native version uses threads and gives identical results. */
template <typename Work>
inline void inParts(const Parts& parts, float* scratch, const Work& work) {
  work(0, parts.count, scratch);
}
#endif

}  // namespace
}  // namespace KERNEL_SET

#ifndef __wasm__
#include "threads.cc"
#endif
#if LANES > 4
#include <immintrin.h>
#endif

namespace KERNEL_SET {
namespace {

typedef float Vector __attribute__((vector_size(4 * LANES), aligned(4)));
typedef int Integers __attribute__((vector_size(4 * LANES), aligned(4)));

/** Width of a tile and of a packed panel, in vectors. */
constexpr int WIDE = 2;
/** A tile's rows are packed only if there are more panels than this. Otherwise packing costs more than it saves. */
constexpr int PACK_FROM = LANES > 4 ? 4 : 1;
/** Number of panel rows processed at a time, chosen so that the panel fits in the L2 cache. */
constexpr int DEPTH = 256;
/** Number of columns of a product that are packed at a time. */
constexpr int COLUMNS = 1024;

inline int least(int a, int b) { return a < b ? a : b; }
inline Vector load(const float* from) { return *(const Vector*)from; }
inline void store(float* to, Vector value) { *(Vector*)to = value; }
inline Vector all(float value) { return Vector{} + value; }
inline Vector larger(Vector a, Vector b) { return a < b ? b : a; }
inline Vector smaller(Vector a, Vector b) { return a > b ? b : a; }

// `loadPart` loads `count` floats and fills the rest of the vector with zeros. Neither function touches other memory.
#if LANES == 16
inline Vector loadPart(const float* from, int count) { return (Vector)_mm512_maskz_loadu_ps((1 << count) - 1, from); }
inline void storePart(float* to, Vector value, int count) { _mm512_mask_storeu_ps(to, (1 << count) - 1, (__m512)value); }
#elif LANES == 8
inline __m256i firstLanes(int count) { return (__m256i)(Integers{0, 1, 2, 3, 4, 5, 6, 7} < count); }
inline Vector loadPart(const float* from, int count) { return (Vector)_mm256_maskload_ps(from, firstLanes(count)); }
inline void storePart(float* to, Vector value, int count) { _mm256_maskstore_ps(to, firstLanes(count), (__m256)value); }
#else
inline Vector loadPart(const float* from, int count) {
  return Vector{count > 0 ? from[0] : 0, count > 1 ? from[1] : 0, count > 2 ? from[2] : 0, 0};
}
inline void storePart(float* to, Vector value, int count) {
  for (int i = 0; i < LANES - 1; i++) if (i < count) to[i] = value[i];
}
#endif
inline Vector loadSome(const float* from, int count) { return count >= LANES ? load(from) : loadPart(from, count); }
inline void storeSome(float* to, Vector value, int count) {
  if (count >= LANES) store(to, value);
  else storePart(to, value, count);
}
inline Vector onlyFirst(Vector x, int count) { return count >= LANES ? x : loadPart((const float*)&x, count); }

inline float sum(Vector x) {
  float total = 0;
  for (int i = 0; i < LANES; i++) total += x[i];
  return total;
}

/** Swaps the off-diagonal blocks of STEP x STEP entries in a square of vectors, and then all smaller ones: a transposition. */
template <int STEP = LANES / 2, int... LANE>
inline __attribute__((always_inline)) void transpose(Vector (&square)[LANES]) {
  if constexpr (sizeof...(LANE) < LANES) {
    transpose<STEP, LANE..., sizeof...(LANE)>(square);
  } else {
#pragma GCC unroll 16
    for (int i = 0; i < LANES; i++) {
      if (i & STEP) continue;
      const Vector upper = square[i], lower = square[i + STEP];
      square[i] = __builtin_shufflevector(upper, lower, (LANE & STEP ? LANES + LANE - STEP : LANE)...);
      square[i + STEP] = __builtin_shufflevector(upper, lower, (LANE & STEP ? LANES + LANE : LANE + STEP)...);
    }
    if constexpr (STEP > 1) transpose<STEP / 2>(square);
  }
}

/** Computes exp(x) to within 2 ULP, using the polynomial from Cephes. */
inline Vector exponential(Vector x) {
  x = smaller(larger(x, all(-87)), all(88));
  const Vector magic = all(12582912);  // Adding 1.5 * 2^23 rounds a float to an integer.
  const Vector n = (x * 1.44269504f + magic) - magic;
  x = x - n * 0.693359375f - n * -2.12194440e-4f;
  Vector p = all(1.9875691500e-4f);
  p = p * x + 1.3981999507e-3f;
  p = p * x + 8.3334519073e-3f;
  p = p * x + 4.1665795894e-2f;
  p = p * x + 1.6666665459e-1f;
  p = p * x + 5.0000001201e-1f;
  p = p * x * x + x + 1;
  const Integers power = (__builtin_convertvector(n, Integers) + 127) << 23;
  return p * (Vector)power;
}

/**
 * The left operand of a product. Each row consists of `segments` runs of `length` entries, so an image window can serve
 * as a row without being copied.
 */
struct Rows {
  const float* at;
  long row, entry;
  int segments, length;
  long jump;
};

/** The epilogue of a product: optionally accumulate into the output, add a bias and apply ReLU. */
struct Epilogue {
  bool add;
  const float* bias;
  bool relu;
};

template <int ROWS, int VECTORS>
inline __attribute__((always_inline)) void tile(const Rows& a, const float* panel, float* c, long cRow, int columns, const Epilogue& epilogue) {
  Vector sums[ROWS][VECTORS] = {};
  for (int r = 0; r < ROWS; r++) __builtin_prefetch(c + r * cRow + LANES * VECTORS - 1, 1);
  const long thrice = 3 * a.row;
  for (int segment = 0; segment < a.segments; segment++) {
    // Use one pointer per four rows, because one per row would not fit in the registers.
    const float* from[(ROWS + 3) / 4];
    for (int g = 0; g < (ROWS + 3) / 4; g++) from[g] = a.at + segment * a.jump + 4 * g * a.row;
    for (int k = 0; k < a.length; k++, panel += LANES * VECTORS) {
      Vector b[VECTORS];
      for (int v = 0; v < VECTORS; v++) b[v] = load(panel + LANES * v);
      for (int r = 0; r < ROWS; r++) {
        const float entry = from[r / 4][r % 4 == 3 ? thrice : r % 4 * a.row];
        for (int v = 0; v < VECTORS; v++) sums[r][v] += b[v] * entry;
      }
      for (int g = 0; g < (ROWS + 3) / 4; g++) from[g] += a.entry;
    }
  }
  for (int r = 0; r < ROWS; r++, c += cRow) {
    if (columns == LANES * VECTORS) {
      for (int v = 0; v < VECTORS; v++) {
        Vector value = sums[r][v];
        if (epilogue.add) value += load(c + LANES * v);
        if (epilogue.bias) value += load(epilogue.bias + LANES * v);
        if (epilogue.relu) value = larger(value, Vector{});
        store(c + LANES * v, value);
      }
      continue;
    }
    float whole[LANES * VECTORS];  // Index a copy, so that `sums` can stay in registers.
    for (int v = 0; v < VECTORS; v++) store(whole + LANES * v, sums[r][v]);
    for (int j = 0; j < columns; j++) {
      float value = whole[j];
      if (epilogue.add) value += c[j];
      if (epilogue.bias) value += epilogue.bias[j];
      c[j] = epilogue.relu && value < 0 ? 0 : value;
    }
  }
}

template <int ROWS, int VECTORS, bool PACKED>
inline void anyTile(const Rows& a, const float* panel, float* c, long cRow, int columns, const Epilogue& epilogue) {
  // Pass literal strides, so that the compiler can fold them into the inlined loop.
  if constexpr (PACKED) tile<ROWS, VECTORS>({a.at, 1, ROWS, 1, a.length, 0}, panel, c, cRow, columns, epilogue);
  else tile<ROWS, VECTORS>(a, panel, c, cRow, columns, epilogue);
}

/** Packs a tile's rows so that the entries used in one step of the product are contiguous. */
template <int ROWS>
inline void packRows(const Rows& a, float* into) {
  for (int segment = 0; segment < a.segments; segment++) {
    const float* from = a.at + segment * a.jump;
    if (a.row == 1) {  // The rows are already interleaved.
      for (int k = 0; k < a.length; k++, from += a.entry, into += ROWS) __builtin_memcpy(into, from, sizeof(float) * ROWS);
      continue;
    }
    int k = 0;
    for (; k + 4 <= a.length; k += 4, from += 4 * a.entry, into += 4 * ROWS) {
      for (int r = 0; r < ROWS; r++) for (int i = 0; i < 4; i++) into[i * ROWS + r] = from[r * a.row + i * a.entry];
    }
    for (; k < a.length; k++, from += a.entry, into += ROWS) for (int r = 0; r < ROWS; r++) into[r] = from[r * a.row];
  }
}

/** Multiplies ROWS rows by all panels. */
template <int ROWS>
inline void rowsTimesPanels(const Rows& a, const float* panels, float* c, long cRow, int columns, Epilogue epilogue, float* packed) {
  const int depth = a.segments * a.length;
  constexpr int WIDTH = LANES * WIDE;
  const bool isPacked = columns > PACK_FROM * WIDTH;
  if (isPacked) packRows<ROWS>(a, packed);
  const Rows packedRows{packed, 1, ROWS, 1, depth, 0};
  for (int from = 0; from < columns; from += WIDTH, panels += (long)depth * WIDTH, c += WIDTH) {
    const int wide = least(WIDTH, columns - from);
    if (isPacked && wide > LANES) anyTile<ROWS, WIDE, true>(packedRows, panels, c, cRow, wide, epilogue);
    else if (isPacked) anyTile<ROWS, 1, true>(packedRows, panels, c, cRow, wide, epilogue);
    else if (wide > LANES) anyTile<ROWS, WIDE, false>(a, panels, c, cRow, wide, epilogue);
    else anyTile<ROWS, 1, false>(a, panels, c, cRow, wide, epilogue);
    if (epilogue.bias) epilogue.bias += WIDTH;
  }
}

/** Processes as many tiles of ROWS rows as fit. Eight rows are split 4 + 4, because 6 + 2 would stall the pipeline. */
template <int ROWS>
inline void tilesOf(Rows& a, int& rows, const float* panels, float*& c, long cRow, int columns, const Epilogue& epilogue, float* packed) {
  for (; rows >= ROWS && !(ROWS == 6 && rows == 8); rows -= ROWS, a.at += ROWS * a.row, c += ROWS * cRow) {
    rowsTimesPanels<ROWS>(a, panels, c, cRow, columns, epilogue, packed);
  }
}

/** Multiplies all rows by all panels. `packed` is scratch memory for TILE_ROWS * depth floats. */
void timesPanels(Rows a, int rows, const float* panels, float* c, long cRow, int columns, const Epilogue& epilogue, float* packed) {
  tilesOf<TILE_ROWS>(a, rows, panels, c, cRow, columns, epilogue, packed);
  if constexpr (TILE_ROWS > 8) tilesOf<8>(a, rows, panels, c, cRow, columns, epilogue, packed);
  tilesOf<4>(a, rows, panels, c, cRow, columns, epilogue, packed);
  tilesOf<2>(a, rows, panels, c, cRow, columns, epilogue, packed);
  tilesOf<1>(a, rows, panels, c, cRow, columns, epilogue, packed);
}

/** Returns the padded width, in floats, of a panel with the given number of columns. */
inline int panelWidth(int columns) { return columns > LANES ? LANES * WIDE : LANES; }

/** Packs the columns of a matrix into panels, padding the last panel with zeros. */
void pack(const float* b, long bRow, long bColumn, int depth, int columns, float* panels) {
  for (; columns > 0; columns -= LANES * WIDE, b += LANES * WIDE * bColumn, panels += (long)depth * LANES * WIDE) {
    const int wide = least(columns, LANES * WIDE), width = panelWidth(wide);
    if (bColumn == 1 && wide == width) {
      for (int k = 0; k < depth; k++) {
        for (int j = 0; j < width; j += LANES) store(panels + k * width + j, load(b + k * bRow + j));
      }
      continue;
    }
    if (wide < width) __builtin_memset(panels, 0, sizeof(float) * width * depth);
    int k = 0;
    for (; bRow == 1 && wide == width && k + LANES <= depth; k += LANES) {
      for (int j = 0; j < width; j += LANES) {
        Vector square[LANES];
        for (int i = 0; i < LANES; i++) {
          square[i] = load(b + (j + i) * bColumn + k);
          __builtin_prefetch(b + (j + i + width) * bColumn + k);
        }
        transpose(square);
        for (int i = 0; i < LANES; i++) store(panels + (k + i) * width + j, square[i]);
      }
    }
    for (; k + 8 <= depth; k += 8) {  // Eight rows at a time, to use each cache line fully.
      for (int j = 0; j < wide; j++) {
        const float* from = b + j * bColumn + k * bRow;
        for (int i = 0; i < 8; i++) panels[(k + i) * width + j] = from[i * bRow];
      }
    }
    for (; k < depth; k++) for (int j = 0; j < wide; j++) panels[k * width + j] = b[j * bColumn + k * bRow];
  }
}

/** Number of floats of scratch memory that a product needs. */
constexpr int PRODUCT_SCRATCH = DEPTH * (COLUMNS + TILE_ROWS);

/** A product with at most this many rows is limited by reading `b` from memory. */
constexpr int FEW_ROWS = 4;

/** Adds STEPS rows of `b`, times their entries in each row of `a`, to `sums`, whose rows are COLUMNS apart. */
template <int STEPS>
inline void addRowsOf(const Rows& a, int rows, const float* b, long bRow, int columns, float* sums) {
  for (int r = 0; r < rows; r++, sums += COLUMNS) {
    float entries[STEPS];
    for (int i = 0; i < STEPS; i++) entries[i] = a.at[r * a.row + i * a.entry];
    const auto add = [&](int j, int count) {
      Vector total = load(sums + j);
      for (int i = 0; i < STEPS; i++) {
        total += loadSome(b + i * bRow + j, count) * entries[i];
        __builtin_prefetch(b + (i + STEPS) * bRow + j);
      }
      store(sums + j, total);
    };
    int j = 0;
    for (; j + LANES <= columns; j += LANES) add(j, LANES);
    if (j < columns) add(j, columns - j);
  }
}

/** Multiplies a few rows by a row-major `b`, which it reads in order instead of packing it. It adds in the order of `tile`. */
void fewRowsTimes(Rows a, int rows, const float* b, long bRow, float* c, long cRow, int columns, const Epilogue& epilogue, float* sums) {
  constexpr int STEPS = 8;
  for (int r = 0; r < rows; r++) for (int j = 0; j < columns; j += LANES) store(sums + r * COLUMNS + j, Vector{});
  int k = 0;
  for (; k + STEPS <= a.length; k += STEPS, a.at += STEPS * a.entry) addRowsOf<STEPS>(a, rows, b + k * bRow, bRow, columns, sums);
  for (; k < a.length; k++, a.at += a.entry) addRowsOf<1>(a, rows, b + k * bRow, bRow, columns, sums);
  for (int r = 0; r < rows; r++, c += cRow, sums += COLUMNS) {
    for (int j = 0; j < columns; j += LANES) {
      Vector value = load(sums + j);
      if (epilogue.add) value += loadSome(c + j, columns - j);
      if (epilogue.bias) value += loadSome(epilogue.bias + j, columns - j);
      storeSome(c + j, epilogue.relu ? larger(value, Vector{}) : value, columns - j);
    }
  }
}

void partOfProduct(const float* a, long aRow, long aColumn, const float* b, long bRow, long bColumn, float* c, long cRow,
             int rows, int columns, int inner, float* scratch, const Epilogue& whole) {
  float* packed = scratch + DEPTH * COLUMNS;
  const bool isStreamed = rows <= FEW_ROWS && bColumn == 1;
  // For a few rows, a transposed `b` is packed one panel at a time, which stays in the L1 cache.
  const int atOnce = rows <= FEW_ROWS && !isStreamed ? LANES * WIDE : COLUMNS;
  for (int j = 0; j < columns; j += atOnce) {
    const int wide = least(atOnce, columns - j);
    for (int k = 0; k < inner; k += DEPTH) {
      const int depth = least(DEPTH, inner - k);
      const bool last = k + depth == inner;
      const Epilogue epilogue{whole.add || k > 0, last && whole.bias ? whole.bias + j : nullptr, last && whole.relu};
      const Rows left{a + k * aColumn, aRow, aColumn, 1, depth, 0};
      const float* right = b + k * bRow + j * bColumn;
      if (isStreamed) {
        fewRowsTimes(left, rows, right, bRow, c + j, cRow, wide, epilogue, scratch);
        continue;
      }
      pack(right, bRow, bColumn, depth, wide, scratch);
      timesPanels(left, rows, scratch, c + j, cRow, wide, epilogue, packed);
    }
  }
}

/** Computes the matrix product c = a b. Strides are in floats, and `scratch` holds PRODUCT_SCRATCH floats. */
void product(const float* a, long aRow, long aColumn, const float* b, long bRow, long bColumn, float* c, long cRow,
             int rows, int columns, int inner, float* scratch, const Epilogue& epilogue) {
  if (rows >= columns) {
    inParts({rows, TILE_ROWS, (long)columns * inner, PRODUCT_SCRATCH}, scratch, [&](int from, int to, float* own) {
      partOfProduct(a + from * aRow, aRow, aColumn, b, bRow, bColumn, c + from * cRow, cRow, to - from, columns, inner, own, epilogue);
    });
    return;
  }
  inParts({columns, LANES * WIDE, (long)rows * inner, PRODUCT_SCRATCH}, scratch, [&](int from, int to, float* own) {
    const Epilogue here{epilogue.add, epilogue.bias ? epilogue.bias + from : nullptr, epilogue.relu};
    partOfProduct(a, aRow, aColumn, b + from * bColumn, bRow, bColumn, c + from, cRow, rows, to - from, inner, own, here);
  });
}

/** The geometry of a zero-padded image. If `dilationHeight` or `dilationWidth` exceeds 1, zeros also separate the pixels. */
struct PaddedImage {
  int height, width, channels, top, left, dilationHeight, dilationWidth;
  long entries() const { return (long)height * width * channels; }
  /** Copies an image into the padded buffer. The zeros are written only for the `first` image and then reused. */
  void pad(const float* image, int imageHeight, int imageWidth, float* into, bool first) const {
    if (first) __builtin_memset(into, 0, sizeof(float) * height * width * channels);
    for (int y = 0; y < imageHeight; y++) {
      const int row = y * dilationHeight + top;
      if (row < 0 || row >= height) continue;
      if (dilationWidth == 1) {
        const int from = left < 0 ? -left : 0;
        const int to = least(imageWidth, width - left);
        if (to > from) {
          __builtin_memcpy(into + ((long)row * width + from + left) * channels, image + ((long)y * imageWidth + from) * channels,
                           sizeof(float) * (to - from) * channels);
        }
        continue;
      }
      for (int x = 0; x < imageWidth; x++) {
        const int column = x * dilationWidth + left;
        if (column < 0 || column >= width) continue;
        __builtin_memcpy(into + ((long)row * width + column) * channels, image + ((long)y * imageWidth + x) * channels,
                         sizeof(float) * channels);
      }
    }
  }
};

}  // namespace

KERNEL(multiply)(const float* a, int aRow, int aColumn, const float* b, int bRow, int bColumn, float* c, int rows, int columns,
                 int inner, const float* bias, int relu, float* scratch) {
  product(a, aRow, aColumn, b, bRow, bColumn, c, columns, rows, columns, inner, scratch, {false, bias, relu != 0});
}

/**
 * Convolves x with a filter. If `flipped` is set, the filter is rotated by 180 degrees and its input and output
 * channels are swapped. That computes a convolution's input gradient if x is the output gradient, dilated by the
 * original strides.
 */
KERNEL(convolve)(const float* x, const float* filter, float* y, int count, int height, int width, int channels, int filterHeight,
                 int filterWidth, int outHeight, int outWidth, int outChannels, int strideHeight, int strideWidth, int top, int left,
                 int dilationHeight, int dilationWidth, int flipped, const float* bias, int relu, float* scratch) {
  constexpr int WIDTH = LANES * WIDE;
  const int depth = filterHeight * filterWidth * channels;
  float* packed = scratch + (long)depth * ((outChannels + WIDTH - 1) / WIDTH) * WIDTH;
  if (!flipped) pack(filter, outChannels, 1, depth, outChannels, scratch);
  for (int from = 0; flipped && from < outChannels; from += WIDTH) {
    const int wide = least(WIDTH, outChannels - from);
    for (int k = 0; k < filterHeight * filterWidth; k++) {
      const float* tap = filter + (long)(filterHeight * filterWidth - 1 - k) * channels * outChannels;
      pack(tap + from * channels, 1, channels, channels, wide, scratch + (long)from * depth + k * channels * panelWidth(wide));
    }
  }
  const PaddedImage frame{(outHeight - 1) * strideHeight + filterHeight, (outWidth - 1) * strideWidth + filterWidth, channels, top, left,
                          dilationHeight, dilationWidth};
  const bool asIs = top == 0 && left == 0 && dilationHeight == 1 && dilationWidth == 1 && frame.width == width && frame.height <= height;
  const long pitch = (long)frame.width * channels, rowOut = (long)outWidth * outChannels;
  const Parts images{count, 1, depth * outHeight * rowOut, (long)depth * TILE_ROWS + frame.entries()};
  inParts(images, packed, [&](int from, int to, float* packed) {
    float* padded = packed + (long)depth * TILE_ROWS;
    for (int n = from; n < to; n++) {
      const float* image = x + (long)n * height * width * channels;
      if (!asIs) {
        frame.pad(image, height, width, padded, n == from);
        image = padded;
      }
      for (int row = 0; row < outHeight; row++) {
        const Rows windows{image + row * strideHeight * pitch, (long)strideWidth * channels, 1, filterHeight, filterWidth * channels, pitch};
        float* into = y + ((long)n * outHeight + row) * rowOut;
        timesPanels(windows, outWidth, scratch, into, outChannels, outChannels, {false, bias, relu != 0}, packed);
      }
    }
  });
}

/** The gradient of a convolution's filter. */
KERNEL(filterGradient)(const float* x, const float* dy, float* gradient, int count, int height, int width, int channels, int filterHeight,
                       int filterWidth, int outHeight, int outWidth, int outChannels, int strideHeight, int strideWidth, int top, int left,
                       float* scratch) {
  const PaddedImage frame{(outHeight - 1) * strideHeight + filterHeight, (outWidth - 1) * strideWidth + filterWidth, channels, top, left, 1, 1};
  const bool asIs = top == 0 && left == 0 && frame.width == width && frame.height <= height;
  const long pitch = (long)frame.width * channels;
  const int positions = outHeight * outWidth, line = filterWidth * channels;
  const long panels = (long)positions * ((outChannels + LANES * WIDE - 1) / (LANES * WIDE)) * LANES * WIDE;
  // Parallelize over filter entries, so that each entry sums the images in a fixed order.
  const Parts entries{filterHeight * line, TILE_ROWS, (long)count * positions * outChannels, panels + (long)positions * TILE_ROWS + frame.entries()};
  inParts(entries, scratch, [&](int first, int last, float* scratch) {
    float* packed = scratch + panels;
    float* padded = packed + (long)positions * TILE_ROWS;
    for (int n = 0; n < count; n++) {
      const float* image = x + (long)n * height * width * channels;
      if (!asIs) {
        frame.pad(image, height, width, padded, n == 0);
        image = padded;
      }
      pack(dy + (long)n * positions * outChannels, outChannels, 1, positions, outChannels, scratch);
      for (int i = first / line; i * line < last; i++) {
        const int from = i * line < first ? first - i * line : 0, to = least(line, last - i * line);
        const Rows rows{image + i * pitch + from, 1, (long)strideWidth * channels, outHeight, outWidth, strideHeight * pitch};
        float* into = gradient + ((long)i * line + from) * outChannels;
        timesPanels(rows, to - from, scratch, into, outChannels, outChannels, {n > 0, nullptr, false}, packed);
      }
    }
  });
}

/**
 * The gradient of a convolution's input, computed by col2im: each output position adds its contribution to its whole
 * window. If windows overlap little, this is cheaper than `convolve` with a rotated filter.
 */
KERNEL(foldedGradient)(const float* dy, const float* filter, float* gradient, int count, int height, int width, int channels,
                       int filterHeight, int filterWidth, int outHeight, int outWidth, int outChannels, int strideHeight, int strideWidth,
                       int top, int left, float* scratch) {
  constexpr int WIDTH = LANES * WIDE;
  const int window = filterHeight * filterWidth * channels;
  const long entries = (long)height * width * channels;
  pack(filter, 1, outChannels, outChannels, window, scratch);
  const Parts images{count, 1, (long)outHeight * outWidth * outChannels * window, (long)outChannels * TILE_ROWS + (long)outWidth * window};
  inParts(images, scratch + (long)outChannels * ((window + WIDTH - 1) / WIDTH) * WIDTH, [&](int first, int last, float* packed) {
    float* windows = packed + (long)outChannels * TILE_ROWS;
    __builtin_memset(gradient + first * entries, 0, sizeof(float) * (last - first) * entries);
    for (int line = first * outHeight; line < last * outHeight; line++) {
      const Rows errors{dy + (long)line * outWidth * outChannels, outChannels, 1, 1, outChannels, 0};
      timesPanels(errors, outWidth, scratch, windows, window, window, {false, nullptr, false}, packed);
      float* const image = gradient + line / outHeight * entries;
      for (int column = 0; column < outWidth; column++) {
        const int x = column * strideWidth - left;
        const int from = x < 0 ? -x : 0, to = least(filterWidth, width - x);
        for (int i = 0; i < filterHeight; i++) {
          const int y = line % outHeight * strideHeight + i - top;
          if (y < 0 || y >= height) continue;
          const float* part = windows + (long)column * window + (i * filterWidth + from) * channels;
          float* into = image + ((long)y * width + x + from) * channels;
          for (int k = 0; k < (to - from) * channels; k++) into[k] += part[k];
        }
      }
    }
  });
}

namespace {
/** Cost of one entry in a memory-bound operation, in multiplications. */
constexpr int READ = 16;

/** Calls `work(i, count)` for every SIMD vector in [from, to). `count` is a constant for all but a partial last vector. */
template <typename Work>
inline __attribute__((always_inline)) void eachVector(int from, int to, const Work& work) {
  for (; from + LANES <= to; from += LANES) work(from, LANES);
  if (from < to) work(from, to - from);
}

/** Like `eachVector`, but on several threads. */
template <typename Work>
inline void vectorwise(int count, const Work& work) {
  inParts({count, LANES, READ, 0}, nullptr, [=](int from, int to, float*) { eachVector(from, to, work); });
}

/** Rows are summed in blocks of this size, which limits the growth of rounding errors and keeps a block in the cache. */
constexpr int BLOCK = 256;
}  // namespace

namespace {
/** Block size of a symmetric product. Blocks below the diagonal are copied instead of computed. */
constexpr int SQUARE = 64;

/** Computes c = a b for a product that is known to be symmetric. `a` and `b` are strided, and `c` is row-major. */
void symmetricProduct(const float* a, long aRow, long aColumn, const float* b, long bRow, long bColumn, float* c, int size, int inner,
                      float* scratch) {
  for (int i = 0; i < size; i += SQUARE) {
    product(a + i * aRow, aRow, aColumn, b + i * bColumn, bRow, bColumn, c + (long)i * size + i, size, least(SQUARE, size - i), size - i,
            inner, scratch, {});
  }
  for (int i = SQUARE; i < size; i++) for (int j = 0; j < i / SQUARE * SQUARE; j++) c[(long)i * size + j] = c[(long)j * size + i];
}

inline void swap(float*& a, float*& b) {
  float* const other = a;
  a = b;
  b = other;
}
}  // namespace

/**
 * Approximately orthogonalizes x with `rounds` Newton-Schulz iterations: x = (a + b x x' + c (x x')^2) x. Every factor
 * is a function of the small initial Gram matrix x x', so x itself is read only twice, however many rounds there are.
 */
KERNEL(orthogonalize)(const float* x, float* y, int rows, int columns, int rounds, float a, float b, float c, float* scratch) {
  const bool isTall = rows > columns;
  const int size = isTall ? columns : rows, inner = isTall ? rows : columns;
  const long row = isTall ? 1 : columns, entry = isTall ? columns : 1, entries = (long)size * size;
  float *gram = scratch, *factor = gram + entries, *whole = factor + entries, *spare = whole + entries, *panel = spare + entries;
  symmetricProduct(x, row, entry, x, entry, row, gram, size, inner, panel);
  float squares = 0;
  for (int i = 0; i < size; i++) squares += gram[(long)i * size + i];
  if (!(squares > 0)) {
    __builtin_memset(y, 0, sizeof(float) * rows * columns);
    return;
  }
  for (long i = 0; i < entries; i++) gram[i] /= squares;
  for (int round = 0; round < rounds; round++) {
    symmetricProduct(gram, size, 1, gram, size, 1, factor, size, size, panel);
    for (long i = 0; i < entries; i++) factor[i] = b * gram[i] + c * factor[i];
    for (int i = 0; i < size; i++) factor[(long)i * size + i] += a;
    if (round == 0) {
      __builtin_memcpy(whole, factor, sizeof(float) * entries);
    } else {
      symmetricProduct(factor, size, 1, whole, size, 1, spare, size, size, panel);
      swap(whole, spare);
    }
    if (round == rounds - 1) break;
    symmetricProduct(factor, size, 1, gram, size, 1, spare, size, size, panel);
    symmetricProduct(factor, size, 1, spare, size, 1, gram, size, size, panel);
  }
  const float share = 1 / __builtin_sqrtf(squares);
  for (long i = 0; i < entries; i++) whole[i] *= share;
  if (isTall) product(x, columns, 1, whole, size, 1, y, columns, rows, columns, size, panel, {});
  else product(whole, size, 1, x, columns, 1, y, columns, rows, columns, size, panel, {});
}

}  // namespace KERNEL_SET

#include "activations.cc"
#include "arrays.cc"
#include "attention.cc"
#include "depthwise.cc"
#include "normalization.cc"
#include "pooling.cc"
#include "tiled-convolution.cc"
