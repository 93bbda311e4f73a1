// Winograd convolution (Lavin and Gray, "Fast algorithms for convolutional neural networks", arXiv 1509.09308). The
// input of each 4 x 4 output tile and the filter are transformed by evaluating them as polynomials at a few points.
// Multiplying the transformed values takes far fewer multiplications than a direct convolution.

namespace KERNEL_SET {
namespace {

/** Height and width of an output tile. */
constexpr int WINDOWS = 4;
/** Number of tiles processed at a time. With fewer the products are too small, and more do not fit in the cache. */
constexpr int TILES = 48;
/** Padding between the matrices of consecutive points, which avoids cache set conflicts. */
constexpr int PADDING = 16;

/** Rounds `count` up to a multiple of the SIMD width. */
inline int inVectors(int count) { return (count + LANES - 1) / LANES * LANES; }

/** The 1D input transform. The points are 0, 1, -1, 2, -2 and infinity, plus 1/2 and -1/2 for 5 x 5 filters. */
template <int SIDE>
struct Spread;
template <>
struct Spread<6> {
  static constexpr int FROM = 6, TO = 6;
  static inline void of(const Vector* d, Vector* v) {
    v[0] = d[0] * 4 - d[2] * 5 + d[4];
    v[5] = d[1] * 4 - d[3] * 5 + d[5];
    Vector even = d[4] - d[2] * 4, odd = d[3] - d[1] * 4;
    v[1] = even + odd, v[2] = even - odd;
    even = d[4] - d[2], odd = (d[3] - d[1]) * 2;
    v[3] = even + odd, v[4] = even - odd;
  }
};
template <>
struct Spread<8> {
  static constexpr int FROM = 8, TO = 8;
  static inline void of(const Vector* d, Vector* v) {
    v[0] = d[0] - d[6] + (d[4] - d[2]) * 5.25f;
    v[7] = d[7] - d[1] + (d[3] - d[5]) * 5.25f;
    Vector even = d[2] + d[6] - d[4] * 4.25f, odd = d[1] + d[5] - d[3] * 4.25f;
    v[1] = even + odd, v[2] = even - odd;
    even = d[6] + d[2] * 0.25f - d[4] * 1.25f, odd = d[1] * 0.5f - d[3] * 2.5f + d[5] * 2;
    v[3] = even + odd, v[4] = even - odd;
    even = d[6] + (d[2] - d[4] * 1.25f) * 4, odd = d[1] * 2 - d[3] * 2.5f + d[5] * 0.5f;
    v[5] = even + odd, v[6] = even - odd;
  }
};

/** Scale factors of the filter transform for the points 0, +-1, +-2 and +-1/2. */
template <int SIDE>
constexpr float WEIGHTS[4] = {1, -2 / 9.f, 1 / 90.f, 32 / 45.f};
template <>
constexpr float WEIGHTS<6>[4] = {1 / 4.f, -1 / 6.f, 1 / 24.f, 0};
constexpr float PLACES[] = {1, 2, 0.5f};

/** The 1D filter transform, which evaluates the polynomial with the given coefficients at each point. */
template <int COUNT, int SIDE>
struct Valued {
  static constexpr int FROM = COUNT, TO = SIDE;
  static inline void of(const Vector* coefficients, Vector* v) {
    v[0] = coefficients[0] * WEIGHTS<SIDE>[0], v[SIDE - 1] = coefficients[COUNT - 1];
    for (int p = 0; p < SIDE / 2 - 1; p++) {
      Vector sums[2] = {};
      float power = WEIGHTS<SIDE>[p + 1];
      for (int i = 0; i < COUNT; i++, power *= PLACES[p]) sums[i % 2] += coefficients[i] * power;
      v[1 + 2 * p] = sums[0] + sums[1], v[2 + 2 * p] = sums[0] - sums[1];
    }
  }
};

/** The 1D output transform, which combines the products at all points. */
template <int COUNT, int SIDE>
struct Gathered {
  static constexpr int FROM = SIDE, TO = COUNT;
  static inline void of(const Vector* v, Vector* y) {
    for (int i = 0; i < COUNT; i++) y[i] = i == 0 ? v[0] : i == COUNT - 1 ? v[SIDE - 1] : Vector{};
    for (int p = 0; p < SIDE / 2 - 1; p++) {
      const Vector sums[2] = {v[1 + 2 * p] + v[2 + 2 * p], v[1 + 2 * p] - v[2 + 2 * p]};
      float power = 1;
      for (int i = 0; i < COUNT; i++, power *= PLACES[p]) y[i] += sums[i % 2] * power;
    }
  }
};

/** Applies a 1D transform to the columns of a square and then to its rows. */
template <typename Step>
inline void bothWays(const Vector (&square)[Step::FROM][Step::FROM], Vector (&into)[Step::TO][Step::TO]) {
  Vector half[Step::TO][Step::FROM];
  for (int column = 0; column < Step::FROM; column++) {
    Vector from[Step::FROM], to[Step::TO];
    for (int i = 0; i < Step::FROM; i++) from[i] = square[i][column];
    Step::of(from, to);
    for (int i = 0; i < Step::TO; i++) half[i][column] = to[i];
  }
  for (int row = 0; row < Step::TO; row++) Step::of(half[row], into[row]);
}

/** A batch of images that reads as zero outside each image. */
struct Images {
  const float* at;
  int count, height, width, channels;

  /** Reads a SQUARE x SQUARE patch for one vector of channels. Lanes past the last channel hold arbitrary values. */
  template <int SQUARE>
  inline void read(int image, int top, int left, int channel, Vector (&into)[SQUARE][SQUARE]) const {
    const long line = (long)width * channels, first = ((long)image * height + top) * line + (long)left * channels + channel;
    const long behind = (long)count * height * line - first;
    const bool isInside = top >= 0 && left >= 0 && top + SQUARE <= height && left + SQUARE <= width;
    if (isInside && behind >= (SQUARE - 1) * (line + channels) + LANES) {
      const float* const from = at + first;
      for (int i = 0; i < SQUARE; i++) for (int j = 0; j < SQUARE; j++) into[i][j] = load(from + i * line + j * channels);
      return;
    }
    for (int i = 0; i < SQUARE; i++) {
      const bool isOutside = top + i < 0 || top + i >= height;
      for (int j = 0; j < SQUARE; j++) {
        const long place = i * line + j * channels, rest = behind - place;
        if (isOutside || left + j < 0 || left + j >= width) into[i][j] = Vector{};
        else into[i][j] = rest >= LANES ? load(at + first + place) : loadPart(at + first + place, (int)rest);
      }
    }
  }
};

/** Maps a tile index, counted across all images, to its image and its position in the output. */
struct Tiling {
  int rows, columns;
  Tiling(int height, int width) : rows((height + WINDOWS - 1) / WINDOWS), columns((width + WINDOWS - 1) / WINDOWS) {}
  int image(int tile) const { return tile / (rows * columns); }
  int top(int tile) const { return tile / columns % rows * WINDOWS; }
  int left(int tile) const { return tile % columns * WINDOWS; }
};

/** Writes a transformed tile into the separate matrices of its points. */
template <int SIDE>
inline void scatter(const Vector (&values)[SIDE][SIDE], float* into, long stride) {
  for (int p = 0; p < SIDE * SIDE; p++) store(into + p * stride, values[p / SIDE][p % SIDE]);
}

/** Transforms a filter into panels for each point. If `flipped` is set, it is rotated and its channels are swapped. */
template <int TAPS>
void spreadFilter(const float* filter, int channels, int outChannels, bool flipped, float* panels, long stride) {
  constexpr int WIDTH = LANES * WIDE, SIDE = TAPS + WINDOWS - 1, POINTS = SIDE * SIDE;
  const int wide = inVectors(outChannels), lines = flipped ? outChannels : channels, line = flipped ? channels : outChannels;
  const Images taps{filter, TAPS * TAPS, 1, 1, lines * line};
  Vector square[TAPS][TAPS], values[SIDE][SIDE];
  for (int i = 0; i < lines; i++) {
    for (int j = 0; j < line; j += LANES) {
      for (int tap = 0; tap < TAPS * TAPS; tap++) {
        const int from = flipped ? TAPS * TAPS - 1 - tap : tap;
        Vector one[1][1];
        taps.read(from, 0, 0, i * line + j, one);
        square[tap / TAPS][tap % TAPS] = one[0][0];
      }
      bothWays<Valued<TAPS, SIDE>>(square, values);
      for (int l = 0; l < least(LANES, line - j); l++) {
        const int channel = flipped ? j + l : i, out = flipped ? i : j + l;
        const int panel = out / WIDTH * WIDTH;
        float* into = panels + (long)panel * channels + channel * least(WIDTH, wide - panel) + out - panel;
        for (int p = 0; p < POINTS; p++) into[p * stride] = values[p / SIDE][p % SIDE][l];
      }
    }
  }
}

template <int TAPS>
void convolveTiles(const Images& x, const float* filter, float* y, int outHeight, int outWidth, int outChannels, int top, int left,
                   bool flipped, const float* bias, bool relu, float* scratch) {
  constexpr int SIDE = TAPS + WINDOWS - 1, POINTS = SIDE * SIDE;
  const int depth = inVectors(x.channels), wide = inVectors(outChannels);
  const Tiling tiling(outHeight, outWidth);
  const long perPoint = (long)x.channels * wide + PADDING, spread = (long)TILES * depth + PADDING, gathered = (long)TILES * wide + PADDING;
  __builtin_memset(scratch, 0, sizeof(float) * POINTS * perPoint);
  spreadFilter<TAPS>(filter, x.channels, outChannels, flipped, scratch, perPoint);
  const Parts tiles{x.count * tiling.rows * tiling.columns, TILES, (long)POINTS * x.channels * outChannels,
                    POINTS * (spread + gathered) + (long)TILE_ROWS * x.channels};
  inParts(tiles, scratch + POINTS * perPoint, [&](int first, int last, float* own) {
    float *const products = own + POINTS * spread, *const packed = products + POINTS * gathered;
    Vector square[SIDE][SIDE], values[SIDE][SIDE], outputs[WINDOWS][WINDOWS];
    for (int from = first; from < last; from += TILES) {
      const int count = least(TILES, last - from);
      for (int i = 0; i < count; i++) {
        const int tile = from + i;
        for (int c = 0; c < x.channels; c += LANES) {
          x.read(tiling.image(tile), tiling.top(tile) - top, tiling.left(tile) - left, c, square);
          bothWays<Spread<SIDE>>(square, values);
          scatter(values, own + i * depth + c, spread);
        }
      }
      for (int p = 0; p < POINTS; p++) {
        const Rows rows{own + p * spread, depth, 1, 1, x.channels, 0};
        timesPanels(rows, count, scratch + p * perPoint, products + p * gathered, wide, wide, {false, nullptr, false}, packed);
      }
      for (int i = 0; i < count; i++) {
        const int tile = from + i, row = tiling.top(tile), column = tiling.left(tile);
        float* const corner = y + (((long)tiling.image(tile) * outHeight + row) * outWidth + column) * outChannels;
        for (int c = 0; c < outChannels; c += LANES) {
          for (int p = 0; p < POINTS; p++) square[p / SIDE][p % SIDE] = load(products + p * gathered + i * wide + c);
          bothWays<Gathered<WINDOWS, SIDE>>(square, outputs);
          const Vector added = bias ? loadSome(bias + c, outChannels - c) : Vector{};
          for (int r = 0; r < least(WINDOWS, outHeight - row); r++) {
            for (int j = 0; j < least(WINDOWS, outWidth - column); j++) {
              const Vector value = outputs[r][j] + added;
              storeSome(corner + ((long)r * outWidth + j) * outChannels + c, relu ? larger(value, Vector{}) : value, outChannels - c);
            }
          }
        }
      }
    }
  });
}

template <int TAPS>
void filterGradientTiles(const Images& x, const Images& dy, float* gradient, int top, int left, float* scratch) {
  constexpr int SIDE = TAPS + WINDOWS - 1, POINTS = SIDE * SIDE;
  const Tiling tiling(dy.height, dy.width);
  const int wide = inVectors(dy.channels), tiles = x.count * tiling.rows * tiling.columns;
  const long errors = (long)TILES * wide + PADDING;
  // Parallelize over channels, so that each entry sums the tiles in a fixed order.
  const auto scratchOf = [&](int depth) {
    return POINTS * ((long)TILES * depth + PADDING + errors + (long)depth * wide + PADDING) + (long)TILES * wide + TILE_ROWS * TILES;
  };
  const Parts channels{x.channels, LANES, (long)POINTS * tiles * dy.channels, scratchOf(inVectors(x.channels))};
  inParts(channels, scratch, [&](int first, int last, float* own) {
    const int depth = inVectors(last - first);
    const long spread = (long)TILES * depth + PADDING, perPoint = (long)depth * wide + PADDING;
    float *const valued = own + POINTS * spread, *const sums = valued + POINTS * errors, *const panels = sums + POINTS * perPoint;
    Vector square[SIDE][SIDE], values[SIDE][SIDE], given[WINDOWS][WINDOWS], outputs[TAPS][TAPS];
    for (int from = 0; from < tiles; from += TILES) {
      const int count = least(TILES, tiles - from);
      for (int i = 0; i < count; i++) {
        const int tile = from + i, image = tiling.image(tile), row = tiling.top(tile), column = tiling.left(tile);
        for (int c = first; c < last; c += LANES) {
          x.read(image, row - top, column - left, c, square);
          bothWays<Spread<SIDE>>(square, values);
          scatter(values, own + i * depth + c - first, spread);
        }
        for (int c = 0; c < dy.channels; c += LANES) {
          dy.read(image, row, column, c, given);
          bothWays<Valued<WINDOWS, SIDE>>(given, values);
          scatter(values, valued + i * wide + c, errors);
        }
      }
      for (int p = 0; p < POINTS; p++) {
        pack(valued + p * errors, wide, 1, count, wide, panels);
        const Rows rows{own + p * spread, 1, depth, 1, count, 0};
        timesPanels(rows, last - first, panels, sums + p * perPoint, wide, wide, {from > 0, nullptr, false}, panels + (long)TILES * wide);
      }
    }
    for (int i = first; i < last; i++) {
      for (int c = 0; c < dy.channels; c += LANES) {
        for (int p = 0; p < POINTS; p++) square[p / SIDE][p % SIDE] = load(sums + p * perPoint + (long)(i - first) * wide + c);
        bothWays<Gathered<TAPS, SIDE>>(square, outputs);
        for (int tap = 0; tap < TAPS * TAPS; tap++) {
          storeSome(gradient + ((long)tap * x.channels + i) * dy.channels + c, outputs[tap / TAPS][tap % TAPS], dy.channels - c);
        }
      }
    }
  });
}

}  // namespace

/** The Winograd version of `convolve`, for 3 x 3 or 5 x 5 filters with stride 1. */
KERNEL(convolveInTiles)(const float* x, const float* filter, float* y, int count, int height, int width, int channels, int taps,
                        int outHeight, int outWidth, int outChannels, int top, int left, int flipped, const float* bias, int relu,
                        float* scratch) {
  const Images images{x, count, height, width, channels};
  const auto convolve = taps == 3 ? convolveTiles<3> : convolveTiles<5>;
  convolve(images, filter, y, outHeight, outWidth, outChannels, top, left, flipped != 0, bias, relu != 0, scratch);
}

/** The Winograd version of `filterGradient`, for 3 x 3 or 5 x 5 filters with stride 1. */
KERNEL(filterGradientInTiles)(const float* x, const float* dy, float* gradient, int count, int height, int width, int channels, int taps,
                              int outHeight, int outWidth, int outChannels, int top, int left, float* scratch) {
  const Images images{x, count, height, width, channels}, errors{dy, count, outHeight, outWidth, outChannels};
  const auto differentiate = taps == 3 ? filterGradientTiles<3> : filterGradientTiles<5>;
  differentiate(images, errors, gradient, top, left, scratch);
}

}  // namespace KERNEL_SET
