// Multi-head scaled dot-product attention.

namespace KERNEL_SET {
namespace {

/** Number of queries that are processed at a time. Causal attention skips the keys that follow them. */
constexpr int QUERIES = 48;

inline float largestOf(const float* x, int count) {
  Vector lanes = all(x[0]);
  int i = 0;
  for (; i + LANES <= count; i += LANES) lanes = larger(lanes, load(x + i));
  float most = x[0];
  for (int lane = 0; lane < LANES; lane++) most = lanes[lane] > most ? lanes[lane] : most;
  for (; i < count; i++) most = x[i] > most ? x[i] : most;
  return most;
}

/** Applies softmax to each row in place. The rows belong to the last positions. If `causal` is set, later keys get 0. */
void softmax(float* scores, int queries, int positions, float scale, bool causal) {
  for (int row = positions - queries; row < positions; row++, scores += positions) {
    const int count = causal ? row + 1 : positions;
    const float most = largestOf(scores, count);
    Vector total{};
    eachVector(0, count, [&](int i, int wide) {
      const Vector e = onlyFirst(exponential((loadSome(scores + i, wide) - most) * scale), wide);
      storeSome(scores + i, e, wide);
      total += e;
    });
    const float share = 1 / sum(total);
    for (int i = 0; i < count; i++) scores[i] *= share;
    for (int i = count; i < positions; i++) scores[i] = 0;
  }
}

}  // namespace

/**
 * `qkv` holds queries, keys and values with the shape [count, positions, 3, heads, size]. Only the outputs of the last
 * `queries` positions are computed.
 */
KERNEL(attend)(const float* qkv, float* y, int count, int positions, int queries, int heads, int size, int causal, float* scratch) {
  const int width = heads * size, row = 3 * width, atOnce = causal ? least(QUERIES, queries) : queries;
  const float scale = 1 / __builtin_sqrtf(size);
  const long scores = (long)atOnce * positions;
  inParts({count * heads, 1, 2L * queries * positions * size, scores + PRODUCT_SCRATCH}, scratch, [=](int from, int to, float* probabilities) {
    float* panel = probabilities + scores;
    for (int each = from; each < to; each++) {
      const long sample = each / heads, head = each % heads * size;
      const float* q = qkv + sample * positions * row + head;
      for (int done = 0; done < queries; done += atOnce) {
        const int first = positions - queries + done, rows = least(atOnce, queries - done), keys = first + rows;
        product(q + (long)first * row, row, 1, q + width, 1, row, probabilities, keys, rows, keys, size, panel, {});
        softmax(probabilities, rows, keys, scale, causal != 0);
        product(probabilities, keys, 1, q + 2 * width, row, 1, y + (sample * queries + done) * width + head, width, rows, size, keys, panel, {});
      }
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
      softmax(probabilities, positions, positions, scale, causal != 0);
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

}  // namespace KERNEL_SET
