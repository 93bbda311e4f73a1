// Native versions of the loops that are wrapped with `nativeLoop` (trainer/compute/native-loop.ts) and documented there.
// They match JavaScript bit for bit: they use double precision, the same order of operations, denormals and no fused
// multiply-adds. Every loop stops at the end of its shortest argument.
#include <node_api.h>

namespace KERNEL_SET {
namespace {

template <typename Entry, napi_typedarray_type TYPE>
struct Span {
  Entry* at;
  size_t size;
  Entry& operator[](size_t i) const { return at[i]; }
};
using Floats = Span<float, napi_float32_array>;
using Doubles = Span<double, napi_float64_array>;
using Places = Span<unsigned, napi_uint32_array>;

template <typename... Spans>
size_t shortest(Spans... spans) {
  size_t size = -1;
  ((size = spans.size < size ? spans.size : size), ...);
  return size;
}
#define EACH(i, ...) for (size_t i = 0, i##End = shortest(__VA_ARGS__); i < i##End; i++)

void addSigns(Floats into, Floats weights, double factor) {
  EACH(i, into, weights) into[i] += factor * (weights[i] > 0 ? 1 : weights[i] < 0 ? -1 : weights[i]);
}

void addColumnSquares(Doubles into, Floats matrix) {
  for (size_t row = 0; into.size > 0 && row + into.size <= matrix.size; row += into.size) {
    EACH(i, into) into[i] += (double)matrix[row + i] * matrix[row + i];
  }
}

void addScaledColumns(Floats into, Floats matrix, Doubles factors) {
  for (size_t row = 0; factors.size > 0 && row + factors.size <= shortest(into, matrix); row += factors.size) {
    EACH(i, factors) into[row + i] += factors[i] * matrix[row + i];
  }
}

void followSquares(Floats means, Floats values, double share) {
  EACH(i, means, values) means[i] += share * ((double)values[i] * values[i] - means[i]);
}

/** Processes rows in blocks, so that a row of `sums` stays in the cache. */
void addProducts(Doubles sums, Floats rows, double width) {
  if (!(width >= 1 && width * width <= sums.size)) return;
  const size_t size = width, block = 16 * size;
  for (size_t first = 0; first < rows.size; first += block) {
    for (size_t i = 0; i < size; i++) {
      for (size_t from = first; from < first + block && from + size <= rows.size; from += size) {
        const double value = rows[from + i];
        if (value != 0) for (size_t j = 0; j <= i; j++) sums[i * size + j] += value * rows[from + j];
      }
    }
  }
}

void copyAt(Floats into, Floats from, Places places) {
  EACH(k, places) if (places[k] < shortest(into, from)) into[places[k]] = from[places[k]];
}

void writeNearest(Floats into, Floats entries, Floats codebook, Places places, double offset) {
  if (codebook.size == 0) return;
  EACH(k, places) {
    const size_t i = places[k] - (size_t)offset;
    if (i >= shortest(into, entries)) continue;
    size_t low = 0;
    for (size_t left = codebook.size; left > 1; left -= left / 2) {
      const size_t middle = low + left / 2;
      low += (entries[i] > ((double)codebook[middle - 1] + codebook[middle]) / 2) * (left / 2);
    }
    into[i] = codebook[low];
  }
}

bool read(napi_env env, napi_value value, double& into) { return napi_get_value_double(env, value, &into) == napi_ok; }

template <typename Entry, napi_typedarray_type TYPE>
bool read(napi_env env, napi_value value, Span<Entry, TYPE>& into) {
  napi_typedarray_type type;
  return napi_get_typedarray_info(env, value, &type, &into.size, (void**)&into.at, nullptr, nullptr) == napi_ok && type == TYPE;
}

template <typename>
constexpr bool IS_VOID = false;
template <>
constexpr bool IS_VOID<void> = true;

template <typename Result, typename... Types>
napi_value run(Result (*loop)(Types...), napi_env env, napi_callback_info info) {
  napi_value given[sizeof...(Types)], result = nullptr;
  size_t count = sizeof...(Types), place = 0;
  napi_get_cb_info(env, info, &count, given, nullptr, nullptr);
  [&](Types... arguments) {
    if (!(read(env, given[place++], arguments) && ...)) napi_throw_type_error(env, nullptr, "a loop got an argument of another type");
    else if constexpr (IS_VOID<Result>) loop(arguments...);
    else napi_create_double(env, loop(arguments...), &result);
  }(Types{}...);
  return result;
}

}  // namespace

napi_value exportLoops(napi_env env) {
  napi_value loops, made;
  napi_create_object(env, &loops);
#define EXPORT(name)                                                                                                                 \
  napi_create_function(                                                                                                              \
      env, #name, NAPI_AUTO_LENGTH, [](napi_env env, napi_callback_info info) { return run(name, env, info); }, nullptr, &made); \
  napi_set_named_property(env, loops, #name, made);
  EXPORT(addSigns)
  EXPORT(addColumnSquares)
  EXPORT(addScaledColumns)
  EXPORT(followSquares)
  EXPORT(addProducts)
  EXPORT(copyAt)
  EXPORT(writeNearest)
  return loops;
}

}  // namespace KERNEL_SET
