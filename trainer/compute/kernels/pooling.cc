// Global pooling, and the gradients of pooling.

namespace KERNEL_SET {
namespace {

/** In the order of `windowSides` in wasm/wasm-pooling.ts. */
struct Pooling {
  int count, height, width, channels, filterHeight, filterWidth, outHeight, outWidth, strideHeight, strideWidth, top, left;
};

/** A window, clipped to the image, for one vector of channels. */
struct Window {
  /** The offsets of its output and of its top left input. */
  long output, corner;
  int rows, columns, wide;
  long line, channels;

  /** Calls `work(offset)` for its inputs in row-major order. */
  template <typename Work>
  inline __attribute__((always_inline)) void eachInput(const Work& work) const {
    for (int i = 0; i < rows; i++) for (int j = 0; j < columns; j++) work(corner + i * line + j * channels);
  }
};

/** Sets the input's gradient `dx` to zero, and then calls `work(window)` to add to it. */
template <typename Work>
inline void eachWindow(const Pooling& given, float* dx, const Work& work) {
  inParts({given.count, 1, READ * (long)given.height * given.width * given.channels, 0}, nullptr, [&](int from, int to, float*) {
    const Pooling shape = given;
    const long line = (long)shape.width * shape.channels, entries = line * shape.height;
    long output = (long)from * shape.outHeight * shape.outWidth * shape.channels;
    for (int n = from; n < to; n++) {
      __builtin_memset(dx + n * entries, 0, sizeof(float) * entries);
      for (int y = 0; y < shape.outHeight; y++) {
        for (int x = 0; x < shape.outWidth; x++, output += shape.channels) {
          const int row = y * shape.strideHeight - shape.top, column = x * shape.strideWidth - shape.left;
          const int above = row < 0 ? 0 : row, before = column < 0 ? 0 : column;
          const int rows = least(shape.height, row + shape.filterHeight) - above;
          const int columns = least(shape.width, column + shape.filterWidth) - before;
          const long corner = n * entries + above * line + (long)before * shape.channels;
          eachVector(0, shape.channels, [&](int c, int wide) { work(Window{output + c, corner + c, rows, columns, wide, line, shape.channels}); });
        }
      }
    }
  });
}

/** Calls `work(entry, output, lanes)` for each vector of `count` matrices, whose columns each have one output. */
template <typename Work>
inline void eachPooled(int count, int rows, int columns, const Work& work) {
  inParts({count, 1, READ * (long)rows * columns, 0}, nullptr, [=](int from, int to, float*) {
    for (long n = from; n < to; n++) {
      for (long row = n * rows; row < (n + 1) * rows; row++) {
        eachVector(0, columns, [=](int c, int wide) { work(row * columns + c, n * columns + c, wide); });
      }
    }
  });
}

}  // namespace

/** The gradient of max pooling. Each output's gradient goes to the first maximum in its window. `sides` holds a `Pooling`. */
KERNEL(maxPoolGradient)(const float* x, const float* y, const float* dy, float* dx, const int* sides) {
  eachWindow(*(const Pooling*)sides, dx, [=](const Window window) {
    const Vector most = loadSome(y + window.output, window.wide);
    Vector error = loadSome(dy + window.output, window.wide);
    window.eachInput([&](long at) {
      const Integers isMost = loadSome(x + at, window.wide) == most;
      storeSome(dx + at, loadSome(dx + at, window.wide) + (isMost ? error : Vector{}), window.wide);
      error = isMost ? Vector{} : error;
    });
  });
}

/** The gradient of average pooling. As in the other backends, the share that falls outside the image is dropped. */
KERNEL(averagePoolGradient)(const float* dy, float* dx, const int* sides) {
  const Pooling& shape = *(const Pooling*)sides;
  const float share = 1 / ((float)shape.filterHeight * shape.filterWidth);
  eachWindow(shape, dx, [=](const Window window) {
    const Vector error = loadSome(dy + window.output, window.wide) * share;
    window.eachInput([=](long at) { storeSome(dx + at, loadSome(dx + at, window.wide) + error, window.wide); });
  });
}

/** Averages the rows of each of `count` matrices. */
KERNEL(averageRows)(const float* x, float* y, int count, int rows, int columns) {
  sumRows(x, y, count, rows, columns);
  for (long i = 0; i < (long)count * columns; i++) y[i] /= rows;
}

KERNEL(averageRowsGradient)(const float* dy, float* dx, int count, int rows, int columns) {
  const float share = 1.f / rows;
  eachPooled(count, rows, columns, [=](long entry, long output, int wide) { storeSome(dx + entry, loadSome(dy + output, wide) * share, wide); });
}

/** Takes the maximum of the rows of each of `count` matrices. A NaN is the maximum of its column. */
KERNEL(maxRows)(const float* x, float* y, int count, int rows, int columns) {
  for (long n = 0; n < count; n++) copy(x + n * rows * columns, y + n * columns, columns);
  eachPooled(count, rows, columns, [=](long entry, long output, int wide) {
    const Vector value = loadSome(x + entry, wide), most = loadSome(y + output, wide);
    storeSome(y + output, ((value > most) | (value != value)) ? value : most, wide);
  });
}

/** As in the other backends, every entry that equals the maximum gets its gradient. */
KERNEL(maxRowsGradient)(const float* x, const float* y, const float* dy, float* dx, int count, int rows, int columns) {
  eachPooled(count, rows, columns, [=](long entry, long output, int wide) {
    const Vector error = loadSome(dy + output, wide);
    storeSome(dx + entry, loadSome(x + entry, wide) == loadSome(y + output, wide) ? error : Vector{}, wide);
  });
}

}  // namespace KERNEL_SET
