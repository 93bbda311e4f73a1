// Compute kernels for a training step, on plain float32 memory. This file is compiled to WebAssembly (the portable
// kernels) and once per native instruction set. LANES is the SIMD width in floats. The kernels do not allocate: the
// caller provides scratch memory.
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

namespace KERNEL_SET {
namespace {

typedef float Vector __attribute__((vector_size(4 * LANES), aligned(4)));
typedef int Integers __attribute__((vector_size(4 * LANES), aligned(4)));

/** Width of a tile and of a packed panel, in vectors. */
constexpr int WIDE = 2;
/** A tile's rows are packed only if there are more panels than this. Otherwise packing costs more than it saves. */
constexpr int PACK_FROM = LANES > 4 ? 3 : 1;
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

/** Loads `count` floats and fills the rest of the vector with zeros. */
inline Vector loadPart(const float* from, int count) {
  Vector x{};
  for (int i = 0; i < count; i++) x[i] = from[i];
  return x;
}
inline Vector loadSome(const float* from, int count) { return count >= LANES ? load(from) : loadPart(from, count); }
inline void storeSome(float* to, Vector value, int count) {
  if (count >= LANES) store(to, value);
  else for (int i = 0; i < count; i++) to[i] = value[i];
}
inline Vector onlyFirst(Vector x, int count) { return count >= LANES ? x : loadPart((const float*)&x, count); }

inline float sum(Vector x) {
  float total = 0;
  for (int i = 0; i < LANES; i++) total += x[i];
  return total;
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

void partOfProduct(const float* a, long aRow, long aColumn, const float* b, long bRow, long bColumn, float* c, long cRow,
             int rows, int columns, int inner, float* scratch, const Epilogue& whole) {
  float* packed = scratch + DEPTH * COLUMNS;
  for (int j = 0; j < columns; j += COLUMNS) {
    const int wide = least(COLUMNS, columns - j);
    for (int k = 0; k < inner; k += DEPTH) {
      const int depth = least(DEPTH, inner - k);
      const bool last = k + depth == inner;
      const Epilogue epilogue{whole.add || k > 0, last && whole.bias ? whole.bias + j : nullptr, last && whole.relu};
      pack(b + k * bRow + j * bColumn, bRow, bColumn, depth, wide, scratch);
      timesPanels({a + k * aColumn, aRow, aColumn, 1, depth, 0}, rows, scratch, c + j, cRow, wide, epilogue, packed);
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

/** Computes sigmoid(a x + b x^3), the gate of SiLU and of the tanh approximation of GELU. */
inline Vector gate(Vector x, float a, float b) { return 1 / (1 + exponential(-x * (a + b * x * x))); }

/** Applies softmax to each row in tap. If `causal` is set, entries above the diagonal become 0. */
void softmax(float* scores, int positions, float scale, bool causal) {
  for (int row = 0; row < positions; row++, scores += positions) {
    const int count = causal ? row + 1 : positions;
    float most = scores[0];
    for (int i = 1; i < count; i++) most = scores[i] > most ? scores[i] : most;
    Vector total{};
    for (int i = 0; i < count; i += LANES) {
      const Vector e = onlyFirst(exponential((loadSome(scores + i, count - i) - most) * scale), count - i);
      storeSome(scores + i, e, count - i);
      total += e;
    }
    const float share = 1 / sum(total);
    for (int i = 0; i < count; i++) scores[i] *= share;
    for (int i = count; i < positions; i++) scores[i] = 0;
  }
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

/** Calls `work(i)` at the start index of every SIMD vector. `cost` is the cost per entry. */
template <typename Work>
inline void vectorwise(int count, long cost, const Work& work) {
  inParts({count, LANES, cost, 0}, nullptr, [&](int from, int to, float*) {
    for (int i = from; i < to; i += LANES) work(i);
  });
}
}  // namespace

KERNEL(gated)(const float* x, float* y, int count, float a, float b) {
  vectorwise(count, READ, [=](int i) {
    const Vector v = loadSome(x + i, count - i);
    storeSome(y + i, v * gate(v, a, b), count - i);
  });
}

KERNEL(gatedGradient)(const float* x, const float* dy, float* dx, int count, float a, float b) {
  vectorwise(count, READ, [=](int i) {
    const Vector v = loadSome(x + i, count - i), open = gate(v, a, b);
    const Vector slope = open + v * open * (1 - open) * (a + 3 * b * v * v);
    storeSome(dx + i, loadSome(dy + i, count - i) * slope, count - i);
  });
}

/** ReLU. */
KERNEL(rectified)(const float* x, float* y, int count) {
  vectorwise(count, READ, [=](int i) { storeSome(y + i, larger(loadSome(x + i, count - i), Vector{}), count - i); });
}

/** The gradient of ReLU. `dx` may alias `dy`. */
KERNEL(rectifiedGradient)(const float* y, const float* dy, float* dx, int count) {
  vectorwise(count, READ, [=](int i) {
    const Vector error = loadSome(dy + i, count - i);
    storeSome(dx + i, loadSome(y + i, count - i) > Vector{} ? error : Vector{}, count - i);
  });
}

namespace {
inline Vector chosen(Integers where, Vector a, Vector b) { return where ? a : b; }
inline float chosen(bool where, float a, float b) { return where ? a : b; }
inline void read(const float* from, Vector& to) { to = load(from); }
inline void read(const float* from, float& to) { to = *from; }
inline void write(float* to, Vector value) { store(to, value); }
inline void write(float* to, float value) { *to = value; }

/** Routes one window's gradient to its first maximum. `Number` is one channel or a vector of channels. */
template <typename Number>
inline void routeGradient(const float* x, const float* y, const float* dy, float* dx, int rows, int columns, int channels, long line) {
  Number most, error, entry, sum;
  read(y, most);
  read(dy, error);
  for (int i = 0; i < rows; i++) {
    for (long at = i * line; at < i * line + (long)columns * channels; at += channels) {
      read(x + at, entry);
      read(dx + at, sum);
      const auto isMost = entry == most;
      write(dx + at, sum + chosen(isMost, error, Number{}));
      error = chosen(isMost, Number{}, error);
    }
  }
}
}  // namespace

/** The gradient of max pooling. */
KERNEL(poolGradient)(const float* x, const float* y, const float* dy, float* dx, int count, int height, int width, int channels,
                     int filterHeight, int filterWidth, int outHeight, int outWidth, int strideHeight, int strideWidth, int top, int left) {
  const long line = (long)width * channels;
  const int windows = outHeight * outWidth;
  inParts({count, 1, READ * line * height, 0}, nullptr, [=](int from, int to, float*) {
    __builtin_memset(dx + from * line * height, 0, sizeof(float) * (to - from) * line * height);
    for (long each = (long)from * windows; each < (long)to * windows; each++) {
      const int window = each % windows;
      const long image = each / windows * line * height, at = each * channels;
      const int row = window / outWidth * strideHeight - top, column = window % outWidth * strideWidth - left;
      const int above = row < 0 ? 0 : row, before = column < 0 ? 0 : column;
      const int rows = least(height, row + filterHeight) - above, columns = least(width, column + filterWidth) - before;
      const long first = image + above * line + (long)before * channels;
      int c = 0;
      for (; c + LANES <= channels; c += LANES) {
        routeGradient<Vector>(x + first + c, y + at + c, dy + at + c, dx + first + c, rows, columns, channels, line);
      }
      for (; c < channels; c++) routeGradient<float>(x + first + c, y + at + c, dy + at + c, dx + first + c, rows, columns, channels, line);
    }
  });
}

namespace {
inline void normalizeRow(const float* x, const float* gain, const float* bias, float* y, int columns, float epsilon) {
  Vector total{};
  for (int i = 0; i < columns; i += LANES) total += loadSome(x + i, columns - i);
  const float mean = sum(total) / columns;
  total = Vector{};
  for (int i = 0; i < columns; i += LANES) {
    const Vector centered = onlyFirst(loadSome(x + i, columns - i) - mean, columns - i);
    total += centered * centered;
  }
  const float inverse = 1 / __builtin_sqrtf(sum(total) / columns + epsilon);
  for (int i = 0; i < columns; i += LANES) {
    Vector value = (loadSome(x + i, columns - i) - mean) * inverse;
    if (gain) value *= loadSome(gain + i, columns - i);
    if (bias) value += loadSome(bias + i, columns - i);
    storeSome(y + i, value, columns - i);
  }
}
}  // namespace

/** Layer norm: normalizes each row to mean 0 and variance 1, then applies `gain` and `bias` (either may be null). */
KERNEL(normalizeRows)(const float* x, const float* gain, const float* bias, float* y, int rows, int columns, float epsilon) {
  inParts({rows, 1, READ * (long)columns, 0}, nullptr, [=](int from, int to, float*) {
    for (int row = from; row < to; row++) normalizeRow(x + (long)row * columns, gain, bias, y + (long)row * columns, columns, epsilon);
  });
}

/** The gradient of layer norm. `dGain` and `dBias` may be null. */
KERNEL(normalizeRowsGradient)(const float* x, const float* gain, const float* dy, float* dx, float* dGain, float* dBias, int rows,
                              int columns, float epsilon) {
  if (dGain) __builtin_memset(dGain, 0, sizeof(float) * columns);
  if (dBias) __builtin_memset(dBias, 0, sizeof(float) * columns);
  for (int row = 0; row < rows; row++, x += columns, dy += columns, dx += columns) {
    Vector total{};
    for (int i = 0; i < columns; i += LANES) total += loadSome(x + i, columns - i);
    const float mean = sum(total) / columns;
    Vector squares{}, errors{}, along{};
    for (int i = 0; i < columns; i += LANES) {
      const int left = columns - i;
      const Vector centered = onlyFirst(loadSome(x + i, left) - mean, left);
      Vector error = loadSome(dy + i, left);
      if (gain) error *= loadSome(gain + i, left);
      squares += centered * centered;
      errors += error;
      along += error * centered;
    }
    const float inverse = 1 / __builtin_sqrtf(sum(squares) / columns + epsilon);
    const float meanError = sum(errors) / columns;
    const float meanAlong = sum(along) * inverse / columns;
    for (int i = 0; i < columns; i += LANES) {
      const int left = columns - i;
      const Vector normal = (loadSome(x + i, left) - mean) * inverse;
      const Vector given = loadSome(dy + i, left);
      const Vector error = gain ? given * loadSome(gain + i, left) : given;
      storeSome(dx + i, (error - meanError - normal * meanAlong) * inverse, left);
      if (dGain) storeSome(dGain + i, loadSome(dGain + i, left) + given * normal, left);
      if (dBias) storeSome(dBias + i, loadSome(dBias + i, left) + given, left);
    }
  }
}

namespace {
/** Rows are summed in blocks of this size, which limits the growth of rounding errors. */
constexpr int BLOCK = 256;

/**
 * Computes the mean and inverse standard deviation of one vector of columns, starting at column `from`. Values are
 * shifted by the first row, which avoids cancellation if the mean is far from 0.
 */
inline void columnMoments(const float* x, int rows, int columns, int from, float epsilon, Vector& mean, Vector& inverse) {
  const int wide = columns - from;
  const Vector first = loadSome(x + from, wide);
  Vector total{}, squares{};
  for (int block = 0; block < rows; block += BLOCK) {
    Vector s{}, q{};
    const int end = least(rows, block + BLOCK);
    for (int row = block; row < end; row++) {
      const Vector centered = loadSome(x + (long)row * columns + from, wide) - first;
      s += centered;
      q += centered * centered;
    }
    total += s;
    squares += q;
  }
  const Vector shift = total / (float)rows;
  mean = first + shift;
  Vector variance = squares / (float)rows - shift * shift;
  variance = larger(variance, Vector{}) + epsilon;
  for (int i = 0; i < LANES; i++) inverse[i] = 1 / __builtin_sqrtf(variance[i]);
}
}  // namespace

/** Sums the rows of a matrix. */
KERNEL(sumRows)(const float* x, float* sums, int rows, int columns) {
  constexpr int AT_ONCE = 4;
  for (int from = 0; from < columns; from += AT_ONCE * LANES) {
    const int vectors = least(AT_ONCE, (columns - from + LANES - 1) / LANES);
    Vector totals[AT_ONCE] = {};
    for (int block = 0; block < rows; block += BLOCK) {
      Vector part[AT_ONCE] = {};
      const int end = least(rows, block + BLOCK);
      for (int row = block; row < end; row++) {
        const float* at = x + (long)row * columns + from;
        for (int v = 0; v < vectors; v++) part[v] += loadSome(at + v * LANES, columns - from - v * LANES);
      }
      for (int v = 0; v < AT_ONCE; v++) totals[v] += part[v];
    }
    for (int v = 0; v < vectors; v++) storeSome(sums + from + v * LANES, totals[v], columns - from - v * LANES);
  }
}

/** Batch norm: normalizes each column to mean 0 and variance 1, then applies `gain` and `bias` (either may be null). */
KERNEL(normalizeColumns)(const float* x, const float* gain, const float* bias, float* y, int rows, int columns, float epsilon) {
  vectorwise(columns, READ * (long)rows, [=](int from) {
    const int wide = columns - from;
    Vector mean, factor;
    columnMoments(x, rows, columns, from, epsilon, mean, factor);
    if (gain) factor *= loadSome(gain + from, wide);
    Vector shift = -mean * factor;
    if (bias) shift += loadSome(bias + from, wide);
    for (int row = 0; row < rows; row++) {
      const long at = (long)row * columns + from;
      storeSome(y + at, loadSome(x + at, wide) * factor + shift, wide);
    }
  });
}

KERNEL(normalizeColumnsGradient)(const float* x, const float* gain, const float* dy, float* dx, float* dGain, float* dBias, int rows,
                                 int columns, float epsilon) {
  vectorwise(columns, READ * (long)rows, [=](int from) {
    const int wide = columns - from;
    Vector mean, inverse;
    columnMoments(x, rows, columns, from, epsilon, mean, inverse);
    Vector errors{}, along{};
    for (int block = 0; block < rows; block += BLOCK) {
      Vector s{}, q{};
      const int end = least(rows, block + BLOCK);
      for (int row = block; row < end; row++) {
        const long at = (long)row * columns + from;
        const Vector error = loadSome(dy + at, wide);
        s += error;
        q += error * (loadSome(x + at, wide) - mean);
      }
      errors += s;
      along += q;
    }
    along *= inverse;
    if (dGain) storeSome(dGain + from, along, wide);
    if (dBias) storeSome(dBias + from, errors, wide);
    const Vector factor = gain ? inverse * loadSome(gain + from, wide) : inverse;
    const Vector meanError = errors / (float)rows, slope = along * inverse / (float)rows;
    for (int row = 0; row < rows; row++) {
      const long at = (long)row * columns + from;
      storeSome(dx + at, (loadSome(dy + at, wide) - meanError - (loadSome(x + at, wide) - mean) * slope) * factor, wide);
    }
  });
}

/** Multi-head attention. `qkv` holds queries, keys and values with the shape [count, positions, 3, heads, size]. */
KERNEL(attend)(const float* qkv, float* y, int count, int positions, int heads, int size, int causal, float* scratch) {
  const int width = heads * size, row = 3 * width;
  const float scale = 1 / __builtin_sqrtf(size);
  const long square = (long)positions * positions;
  inParts({count * heads, 1, 2 * square * size, square + PRODUCT_SCRATCH}, scratch, [=](int from, int to, float* probabilities) {
    float* panel = probabilities + square;
    for (int each = from; each < to; each++) {
      const long first = (long)(each / heads) * positions, head = each % heads * size;
      const float* q = qkv + first * row + head;
      product(q, row, 1, q + width, 1, row, probabilities, positions, positions, positions, size, panel, {});
      softmax(probabilities, positions, scale, causal != 0);
      product(probabilities, positions, 1, q + 2 * width, row, 1, y + first * width + head, width, positions, size, positions, panel, {});
    }
  });
}

KERNEL(attendGradient)(const float* qkv, const float* dy, float* gradient, int count, int positions, int heads, int size, int causal,
                       float* scratch) {
  const int width = heads * size, row = 3 * width;
  const float scale = 1 / __builtin_sqrtf(size);
  const long square = (long)positions * positions;
  inParts({count * heads, 1, 5 * square * size, 2 * square + PRODUCT_SCRATCH}, scratch, [=](int from, int to, float* probabilities) {
    float* slopes = probabilities + square;
    float* panel = slopes + square;
    for (int each = from; each < to; each++) {
      const long first = (long)(each / heads) * positions, head = each % heads * size;
      const float* q = qkv + first * row + head;
      const float* error = dy + first * width + head;
      float* dq = gradient + first * row + head;
      product(q, row, 1, q + width, 1, row, probabilities, positions, positions, positions, size, panel, {});
      softmax(probabilities, positions, scale, causal != 0);
      product(probabilities, 1, positions, error, width, 1, dq + 2 * width, row, positions, size, positions, panel, {});
      product(error, width, 1, q + 2 * width, 1, row, slopes, positions, positions, positions, size, panel, {});
      for (int i = 0; i < positions; i++) {
        float* p = probabilities + (long)i * positions;
        float* d = slopes + (long)i * positions;
        Vector total{};
        for (int j = 0; j < positions; j += LANES) total += loadSome(p + j, positions - j) * loadSome(d + j, positions - j);
        const float along = sum(total);
        for (int j = 0; j < positions; j += LANES) {
          const int left = positions - j;
          storeSome(d + j, loadSome(p + j, left) * (loadSome(d + j, left) - along) * scale, left);
        }
      }
      product(slopes, positions, 1, q + width, row, 1, dq, row, positions, size, positions, panel, {});
      product(slopes, 1, positions, q, row, 1, dq + width, row, positions, size, positions, panel, {});
    }
  });
}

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

#include "tiled-convolution.cc"
