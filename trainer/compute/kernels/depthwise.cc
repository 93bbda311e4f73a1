// Depthwise convolutions. Each kernel works on one plane at a time: a vector of output channels of one image, copied
// with its padding so that its pixels are contiguous. The inner loops then need no bounds, and any channel count works.

namespace KERNEL_SET {
namespace {

/** Number of pixels whose sums are kept in registers. */
constexpr int PIXELS = 4;
/** While a plane is read, the channels of the next cache line are prefetched. */
constexpr int AHEAD = 16;

struct Depthwise {
  int count, height, width, channels, filterHeight, filterWidth, outHeight, outWidth, outChannels, strideHeight, strideWidth, top, left,
      dilationHeight, dilationWidth;

  int taps() const { return filterHeight * filterWidth; }
  /** The width of a padded plane. It has room for whole groups of PIXELS outputs. */
  int pitch() const { return (groupedWidth() - 1) * strideWidth + (filterWidth - 1) * dilationWidth + 1; }
  int groupedWidth() const { return (outWidth + PIXELS - 1) / PIXELS * PIXELS; }
  int paddedHeight() const { return (outHeight - 1) * strideHeight + (filterHeight - 1) * dilationHeight + 1; }
  long paddedPixels() const { return (long)paddedHeight() * pitch(); }
  long inputAt(int image) const { return (long)image * height * width * channels; }
  long outputAt(int image) const { return (long)image * outHeight * outWidth * outChannels; }
  long products() const { return (long)outHeight * outWidth * taps(); }
  /** Scratch memory for a padded plane of inputs and a plane of outputs, in floats. */
  long scratch() const { return LANES * (paddedPixels() + (long)outHeight * outWidth); }

  /** Calls `work(tap, offset)` for each filter entry, with its offset in a padded plane. */
  template <typename Work>
  inline __attribute__((always_inline)) void eachTap(const Work& work) const {
    const long line = (long)dilationHeight * pitch();
    for (int i = 0, tap = 0; i < filterHeight; i++) for (int j = 0; j < filterWidth; j++) work(tap++, i * line + j * dilationWidth);
  }

  /** Calls `work(entry, pixel)` for each input pixel that a padded plane holds, with its offsets in the image and the plane. */
  template <typename Work>
  inline __attribute__((always_inline)) void eachInput(const Work& work) const {
    const int rows = least(height, paddedHeight() - top), columns = least(width, pitch() - left), step = channels;
    for (long y = 0; y < rows; y++) {
      const long entry = y * width * step, pixel = (y + top) * pitch() + left;
      for (long x = 0; x < columns; x++) work(entry + x * step, pixel + x);
    }
  }

  /** Finds the input channel of `wide` output channels, starting at `first`. */
  void sourcesOf(int first, int wide, int (&sources)[LANES]) const {
    for (int lane = 0; lane < wide; lane++) sources[lane] = (first + lane) / (outChannels / channels);
  }

  /** Copies the inputs of `wide` output channels into a plane whose padding is already zero. */
  void readInputs(const float* image, int first, int wide, Vector* plane) const {
    if (channels == outChannels) {
      return eachInput([=](long entry, long pixel) {
        plane[pixel] = loadSome(image + entry + first, wide);
        __builtin_prefetch(image + entry + first + AHEAD);
      });
    }
    int sources[LANES];
    sourcesOf(first, wide, sources);
    eachInput([&](long entry, long pixel) {
      for (int lane = 0; lane < wide; lane++) ((float*)(plane + pixel))[lane] = image[entry + sources[lane]];
    });
  }

  /** The transpose of `readInputs`: adds a plane to the image. */
  void addToInputs(const Vector* plane, int first, int wide, float* image) const {
    if (channels == outChannels) {
      return eachInput([=](long entry, long pixel) {
        storeSome(image + entry + first, loadSome(image + entry + first, wide) + plane[pixel], wide);
      });
    }
    int sources[LANES];
    sourcesOf(first, wide, sources);
    eachInput([&](long entry, long pixel) {
      for (int lane = 0; lane < wide; lane++) image[entry + sources[lane]] += ((const float*)(plane + pixel))[lane];
    });
  }

  void readOutputs(const float* image, int first, int wide, Vector* plane) const {
    const long pixels = (long)outHeight * outWidth, step = outChannels;
    for (long pixel = 0; pixel < pixels; pixel++) {
      plane[pixel] = loadSome(image + pixel * step + first, wide);
      __builtin_prefetch(image + pixel * step + first + AHEAD);
    }
  }
};

void convolvePlane(const Depthwise shape, const Vector* plane, const float* filter, int wide, float* y) {
  for (long row = 0; row < shape.outHeight; row++) {
    for (int column = 0; column < shape.outWidth; column += PIXELS) {
      const Vector* corner = plane + row * shape.strideHeight * shape.pitch() + column * shape.strideWidth;
      Vector sums[PIXELS] = {};
      shape.eachTap([&](long tap, long offset) {
        const Vector weight = loadSome(filter + tap * shape.outChannels, wide);
        for (int p = 0; p < PIXELS; p++) sums[p] += corner[offset + p * shape.strideWidth] * weight;
      });
      float* into = y + (row * shape.outWidth + column) * shape.outChannels;
      for (int p = 0; p < PIXELS; p++) if (column + p < shape.outWidth) storeSome(into + p * shape.outChannels, sums[p], wide);
    }
  }
}

/** Adds each output's gradient, times the filter, to its window in `plane`. */
void spreadErrors(const Depthwise shape, const Vector* errors, const float* filter, int wide, Vector* plane) {
  for (int row = 0; row < shape.outHeight; row++, errors += shape.outWidth, plane += (long)shape.strideHeight * shape.pitch()) {
    shape.eachTap([&](long tap, long offset) {
      const Vector weight = loadSome(filter + tap * shape.outChannels, wide);
#pragma GCC unroll 4
      for (long column = 0; column < shape.outWidth; column++) plane[offset + column * shape.strideWidth] += errors[column] * weight;
    });
  }
}

/** Adds the products of each output's gradient and its window in `plane` to the filter's gradient. */
void correlateErrors(const Depthwise shape, const Vector* errors, const Vector* plane, int wide, float* gradient) {
  shape.eachTap([&](long tap, long offset) {
    Vector sums[PIXELS] = {};
    for (long row = 0; row < shape.outHeight; row++) {
      const Vector *inputs = plane + offset + row * shape.strideHeight * shape.pitch(), *line = errors + row * shape.outWidth;
      long column = 0;
      for (; column + PIXELS <= shape.outWidth; column += PIXELS) {
        for (int p = 0; p < PIXELS; p++) sums[p] += inputs[(column + p) * shape.strideWidth] * line[column + p];
      }
      for (; column < shape.outWidth; column++) sums[0] += inputs[column * shape.strideWidth] * line[column];
    }
    float* into = gradient + tap * shape.outChannels;
    Vector total = loadSome(into, wide);
    for (int p = 0; p < PIXELS; p++) total += sums[p];
    storeSome(into, total, wide);
  });
}

}  // namespace

// `sides` holds the fields of `Depthwise`. The filter has the shape [filterHeight, filterWidth, outChannels].

KERNEL(depthwise)(const float* x, const float* filter, float* y, const int* sides, float* scratch) {
  const Depthwise shape = *(const Depthwise*)sides;
  inParts({shape.count, 1, shape.products() * shape.outChannels, shape.scratch()}, scratch, [&](int from, int to, float* own) {
    Vector* plane = (Vector*)own;
    __builtin_memset(plane, 0, sizeof(Vector) * shape.paddedPixels());
    for (int n = from; n < to; n++) {
      eachVector(0, shape.outChannels, [&](int c, int wide) {
        shape.readInputs(x + shape.inputAt(n), c, wide, plane);
        convolvePlane(shape, plane, filter + c, wide, y + shape.outputAt(n) + c);
      });
    }
  });
}

KERNEL(depthwiseInputGradient)(const float* dy, const float* filter, float* dx, const int* sides, float* scratch) {
  const Depthwise shape = *(const Depthwise*)sides;
  inParts({shape.count, 1, shape.products() * shape.outChannels, shape.scratch()}, scratch, [&](int from, int to, float* own) {
    Vector *plane = (Vector*)own, *errors = plane + shape.paddedPixels();
    for (int n = from; n < to; n++) {
      __builtin_memset(dx + shape.inputAt(n), 0, sizeof(float) * shape.inputAt(1));
      eachVector(0, shape.outChannels, [&](int c, int wide) {
        __builtin_memset(plane, 0, sizeof(Vector) * shape.paddedPixels());
        shape.readOutputs(dy + shape.outputAt(n), c, wide, errors);
        spreadErrors(shape, errors, filter + c, wide, plane);
        shape.addToInputs(plane, c, wide, dx + shape.inputAt(n));
      });
    }
  });
}

KERNEL(depthwiseFilterGradient)(const float* x, const float* dy, float* gradient, const int* sides, float* scratch) {
  const Depthwise shape = *(const Depthwise*)sides;
  __builtin_memset(gradient, 0, sizeof(float) * shape.taps() * shape.outChannels);
  // Parallelize over channels, so that each entry sums the images in a fixed order.
  inParts({shape.outChannels, LANES, shape.products() * shape.count, shape.scratch()}, scratch, [&](int from, int to, float* own) {
    Vector *plane = (Vector*)own, *errors = plane + shape.paddedPixels();
    __builtin_memset(plane, 0, sizeof(Vector) * shape.paddedPixels());
    for (int n = 0; n < shape.count; n++) {
      eachVector(from, to, [&](int c, int wide) {
        shape.readInputs(x + shape.inputAt(n), c, wide, plane);
        shape.readOutputs(dy + shape.outputAt(n), c, wide, errors);
        correlateErrors(shape, errors, plane, wide, gradient + c);
      });
    }
  });
}

}  // namespace KERNEL_SET
