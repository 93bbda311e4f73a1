// Memory-bound operations on arrays: arithmetic with broadcasting, sums, and copies.

namespace KERNEL_SET {
namespace {

inline void copy(const float* from, float* to, int count) {
  eachVector(0, count, [=](int i, int wide) { storeSome(to + i, loadSome(from + i, wide), wide); });
}

/** An array of the shape [planes, rows, columns] with strides in floats. A stride of 0 broadcasts, and `column` is 0 or 1. */
struct Strided {
  const float* at;
  long plane, row, column;
};

template <typename Operation>
void combineWith(Strided a, Strided b, float* y, int planes, int rows, int columns, Operation operation) {
  const auto combineRow = [=](int plane, int row, int from, int to) {
    const float *left = a.at + plane * a.plane + row * a.row, *right = b.at + plane * b.plane + row * b.row;
    float* into = y + ((long)plane * rows + row) * columns;
    const auto loop = [=](auto leftAt, auto rightAt) {
      eachVector(from, to, [=](int i, int wide) { storeSome(into + i, operation(leftAt(i, wide), rightAt(i, wide)), wide); });
    };
    const auto each = [](const float* of) { return [=](int i, int wide) { return loadSome(of + i, wide); }; };
    // Unlike `all`, the subtraction keeps a negative zero.
    const auto same = [](const float* of) { return [value = *of - Vector{}](int, int) { return value; }; };
    if (a.column == 0) loop(same(left), each(right));
    else if (b.column == 0) loop(each(left), same(right));
    else loop(each(left), each(right));
  };
  if (planes * rows == 1) return inParts({columns, LANES, READ, 0}, nullptr, [=](int from, int to, float*) { combineRow(0, 0, from, to); });
  inParts({planes * rows, 1, READ * (long)columns, 0}, nullptr, [=](int from, int to, float*) {
    for (int plane = from / rows, row = from % rows; from < to; from++) {
      combineRow(plane, row, 0, columns);
      if (++row == rows) row = 0, plane++;
    }
  });
}

/** In the order of `OPERATIONS` in wasm/wasm-arithmetic.ts. */
enum Operation { ADD, SUBTRACT, MULTIPLY, DIVIDE };

/** Adds `rows` rows of VECTORS vectors to `sums`. The last vector has `wide` lanes. */
template <int VECTORS>
inline void addBlock(const float* x, float* sums, int rows, int columns, int wide) {
  Vector part[VECTORS] = {};
  for (int row = 0; row < rows; row++, x += columns) {
    for (int v = 0; v < VECTORS; v++) part[v] += loadSome(x + v * LANES, wide);
  }
  for (int v = 0; v < VECTORS; v++) storeSome(sums + v * LANES, loadSome(sums + v * LANES, wide) + part[v], wide);
}

void sumRowsOf(const float* x, float* sums, int rows, int columns) {
  constexpr int AT_ONCE = 4;
  __builtin_memset(sums, 0, sizeof(float) * columns);
  for (int block = 0; block < rows; block += BLOCK, x += (long)BLOCK * columns) {
    const int count = least(BLOCK, rows - block);
    int from = 0;
    for (; from + AT_ONCE * LANES <= columns; from += AT_ONCE * LANES) addBlock<AT_ONCE>(x + from, sums + from, count, columns, LANES);
    eachVector(from, columns, [=](int i, int wide) { addBlock<1>(x + i, sums + i, count, columns, wide); });
  }
}

}  // namespace

/** Adds, subtracts, multiplies or divides two `Strided` arrays. At most one of them broadcasts along the columns. */
KERNEL(combine)(const float* a, int aPlane, int aRow, int aColumn, const float* b, int bPlane, int bRow, int bColumn, float* y, int planes,
                int rows, int columns, int operation) {
  const auto with = [=](auto of) { combineWith({a, aPlane, aRow, aColumn}, {b, bPlane, bRow, bColumn}, y, planes, rows, columns, of); };
  switch (operation) {
    case ADD: return with([](Vector a, Vector b) { return a + b; });
    case SUBTRACT: return with([](Vector a, Vector b) { return a - b; });
    case MULTIPLY: return with([](Vector a, Vector b) { return a * b; });
    case DIVIDE: return with([](Vector a, Vector b) { return a / b; });
  }
}

/** Sums the rows of each of `count` matrices. */
KERNEL(sumRows)(const float* x, float* sums, int count, int rows, int columns) {
  inParts({count, 1, READ * (long)rows * columns, 0}, nullptr, [=](int from, int to, float*) {
    for (long n = from; n < to; n++) sumRowsOf(x + n * rows * columns, sums + n * columns, rows, columns);
  });
}

/** Copies an array of the shape [planes, rows, columns]. Its rows are contiguous, and the other strides are in floats. */
KERNEL(copyRows)(const float* x, int xPlane, int xRow, float* y, int yPlane, int yRow, int planes, int rows, int columns) {
  for (long plane = 0; plane < planes; plane++) {
    for (long row = 0; row < rows; row++) copy(x + plane * xPlane + row * xRow, y + plane * yPlane + row * yRow, columns);
  }
}

/** Copies the rows of `table` that `indices` lists. The caller has checked the indices. */
KERNEL(gatherRows)(const float* table, const int* indices, float* y, int count, int columns) {
  if (columns == 1) for (long i = 0; i < count; i++) y[i] = table[indices[i]];
  else for (long i = 0; i < count; i++) copy(table + (long)indices[i] * columns, y + i * columns, columns);
}

/** Sums the rows of x that have the same index into that row of `sums`. Rows whose index is out of range are dropped. */
KERNEL(sumSegments)(const float* x, const int* indices, float* sums, int count, int segments, int columns) {
  __builtin_memset(sums, 0, sizeof(float) * segments * columns);
  for (int i = 0; i < count; i++, x += columns) {
    if (indices[i] < 0 || indices[i] >= segments) continue;
    float* into = sums + (long)indices[i] * columns;
    for (int j = 0; j < columns; j++) into[j] += x[j];
  }
}

}  // namespace KERNEL_SET
