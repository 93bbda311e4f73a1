// Activation functions, their gradients, and dropout masks.

namespace KERNEL_SET {
namespace {

inline Vector magnitude(Vector x) { return (Vector)((Integers)x & 0x7fffffff); }
inline Vector logistic(Vector x) { return 1 / (1 + exponential(-x)); }

/** An activation's value and derivative. The compiler removes whichever is not used. */
struct Tangent {
  Vector value, slope;
};

/** x sigmoid(a x + b x^3), which is SiLU or the tanh approximation of GELU. */
inline Tangent gated(Vector x, float a, float b) {
  const Vector open = logistic(x * (a + b * x * x));
  return {x * open, open + x * open * (1 - open) * (a + 3 * b * x * x)};
}

inline Tangent clipped(Vector x, float most) {
  return {smaller(larger(x, Vector{}), all(most)), ((x > 0) & (x < most)) ? all(1) : Vector{}};
}

inline Tangent leaky(Vector x, float alpha) {
  const Vector slope = x > 0 ? all(1) : all(alpha);
  return {x * slope, slope};
}

inline Tangent selu(Vector x) {
  constexpr float SCALE = 1.0507009873554805f, SCALED_ALPHA = 1.7580993408473768f;
  const Vector e = exponential(x);
  return {x > 0 ? SCALE * x : SCALED_ALPHA * (e - 1), x > 0 ? all(SCALE) : SCALED_ALPHA * e};
}

inline Tangent sigmoid(Vector x) {
  const Vector y = logistic(x);
  return {y, y * (1 - y)};
}

/** Near 0, where the formula with exp cancels, this uses the polynomial from Cephes. */
inline Tangent hyperbolicTangent(Vector x) {
  const Vector z = x * x;
  const Vector p = (((-5.70498872745e-3f * z + 2.06390887954e-2f) * z - 5.37397155531e-2f) * z + 1.33314422036e-1f) * z - 3.33332819422e-1f;
  const Vector y = magnitude(x) < 0.625f ? p * z * x + x : 1 - 2 / (exponential(smaller(2 * x, all(40))) + 1);
  return {y, 1 - y * y};
}

/** max(x, 0) + log(1 + e) with e = exp(-|x|). The logarithm is the series of 2 atanh(e / (2 + e)). */
inline Tangent softplus(Vector x) {
  const Vector e = exponential(-magnitude(x)), s = e / (2 + e), z = s * s;
  Vector series{};
  for (int power = 15; power > 0; power -= 2) series = series * z + 2.f / power;
  return {larger(x, Vector{}) + s * series, (x > 0 ? all(1) : e) / (1 + e)};
}

/** x tanh(softplus(x)), where the tanh equals n / (n + 2) with n = e^x (e^x + 2). It is 1 long before x reaches 20. */
inline Tangent mish(Vector x) {
  const Vector e = exponential(smaller(x, all(20))), n = e * (e + 2), t = n / (n + 2);
  return {x * t, t + x * (1 - t * t) * e / (1 + e)};
}

/** x times the normal distribution function, from formula 7.1.26 of Abramowitz and Stegun, as on the `cpu` backend. */
inline Tangent gelu(Vector x) {
  const Vector t = 1 / (1 + 0.3275911f * 0.70710678f * magnitude(x)), bell = exponential(-0.5f * x * x);
  const Vector p = ((((1.061405429f * t - 1.453152027f) * t + 1.421413741f) * t - 0.284496736f) * t + 0.254829592f) * t;
  const Vector tail = 0.5f * p * bell, below = x > 0 ? 1 - tail : tail;
  return {x * below, below + x * bell * 0.39894228f};
}

/** In the order of `FUNCTIONS` in wasm/wasm-activations.ts. */
enum Activation { GATED, CLIPPED, LEAKY, SELU, SIGMOID, TANH, SOFTPLUS, MISH, GELU };

/** Calls `work` with an activation function whose parameters are `a` and `b`. */
template <typename Work>
inline void withActivation(int activation, float a, float b, const Work& work) {
  switch (activation) {
    case GATED: return work([=](Vector x) { return gated(x, a, b); });
    case CLIPPED: return work([=](Vector x) { return clipped(x, a); });
    case LEAKY: return work([=](Vector x) { return leaky(x, a); });
    case SELU: return work([](Vector x) { return selu(x); });
    case SIGMOID: return work([](Vector x) { return sigmoid(x); });
    case TANH: return work([](Vector x) { return hyperbolicTangent(x); });
    case SOFTPLUS: return work([](Vector x) { return softplus(x); });
    case MISH: return work([](Vector x) { return mish(x); });
    case GELU: return work([](Vector x) { return gelu(x); });
  }
}

}  // namespace

KERNEL(activate)(const float* x, float* y, int count, int activation, float a, float b) {
  withActivation(activation, a, b, [=](auto at) {
    vectorwise(count, [=](int i, int wide) { storeSome(y + i, at(loadSome(x + i, wide)).value, wide); });
  });
}

KERNEL(activateGradient)(const float* x, const float* dy, float* dx, int count, int activation, float a, float b) {
  withActivation(activation, a, b, [=](auto at) {
    vectorwise(count, [=](int i, int wide) { storeSome(dx + i, loadSome(dy + i, wide) * at(loadSome(x + i, wide)).slope, wide); });
  });
}

/** ReLU. */
KERNEL(rectified)(const float* x, float* y, int count) {
  vectorwise(count, [=](int i, int wide) { storeSome(y + i, larger(loadSome(x + i, wide), Vector{}), wide); });
}

/** The gradient of ReLU. `dx` may alias `dy`. */
KERNEL(rectifiedGradient)(const float* y, const float* dy, float* dx, int count) {
  vectorwise(count, [=](int i, int wide) {
    const Vector error = loadSome(dy + i, wide);
    storeSome(dx + i, loadSome(y + i, wide) > Vector{} ? error : Vector{}, wide);
  });
}

/** Entry i is 0 if `mixedBits(seed, i)` of src/support/random.ts is below `threshold`, and `scale` otherwise. */
KERNEL(dropoutMask)(float* mask, int count, unsigned seed, unsigned threshold, float scale) {
  inParts({count, LANES, READ, 0}, nullptr, [=](int from, int to, float*) {
    for (int i = from; i < to; i++) {
      unsigned bits = (seed ^ (i + 1) * 0x9e3779b1u) * 0x85ebca6bu;
      bits = (bits ^ bits >> 13) * 0xc2b2ae35u;
      mask[i] = (bits ^ bits >> 16) < threshold ? 0 : scale;
    }
  });
}

}  // namespace KERNEL_SET
