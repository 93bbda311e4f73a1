// Node-API bindings for the kernels. A kernel's first argument is the ArrayBuffer that its pointer arguments are
// offsets into. The routines in vectors.cc take typed arrays instead. This file is compiled once per instruction set,
// and module.cc selects the best one that the processor supports.
#include <node_api.h>

#include "kernels.cc"
#include "vectors.cc"

namespace KERNEL_SET {
namespace {

/** Converts a JavaScript argument. A pointer is a byte offset into `memory` (0 means null) or a typed array. */
template <typename To>
struct Argument {
  static To of(napi_env env, napi_value value, char*) {
    double number = 0;
    napi_get_value_double(env, value, &number);
    return (To)number;
  }
};
template <typename To>
struct Argument<To*> {
  static To* of(napi_env env, napi_value value, char* memory) {
    void* data = nullptr;
    if (!memory) napi_get_typedarray_info(env, value, nullptr, nullptr, &data, nullptr, nullptr);
    const double address = memory ? Argument<double>::of(env, value, nullptr) : 0;
    return address == 0 ? (To*)data : (To*)(memory + (long long)address);
  }
};

template <int... Indices>
struct Sequence {};
template <int Count, int... Indices>
struct Counted : Counted<Count - 1, Count - 1, Indices...> {};
template <int... Indices>
struct Counted<0, Indices...> {
  using Result = Sequence<Indices...>;
};

/** Restricts an argument to the slice [from, to): pointers are offset, and the count becomes the slice's length. */
template <bool IS_COUNT, typename Type>
inline Type partOf(Type whole, int from, int to) {
  if constexpr (IS_COUNT) return to - from;
  else return whole;
}
template <bool IS_COUNT, typename Type>
inline Type* partOf(Type* whole, int from, int) {
  return whole + from;
}

template <typename... Types, int... Indices>
inline void applyInParts(void (*kernel)(Types...), Sequence<Indices...>, Types... given) {
  const int count = (given, ...);
  inParts({count, LANES, READ, 0}, nullptr, [=](int from, int to, float*) {
    kernel(partOf<Indices == sizeof...(Types) - 1>(given, from, to)...);
  });
}

/** How a kernel is called: with offsets into a buffer, with typed arrays, or with typed arrays split across threads. */
enum Convention { MEMORY, VECTORS, ENTRIES };

template <Convention CONVENTION, typename... Types, int... Indices>
inline void apply(void (*kernel)(Types...), napi_env env, napi_value* given, char* memory, Sequence<Indices...>) {
  if constexpr (CONVENTION == ENTRIES) applyInParts(kernel, Sequence<Indices...>{}, Argument<Types>::of(env, given[Indices], memory)...);
  else kernel(Argument<Types>::of(env, given[Indices], memory)...);
}

template <Convention CONVENTION, typename... Types>
inline napi_value run(void (*kernel)(Types...), napi_env env, napi_callback_info info) {
  constexpr bool hasMemory = CONVENTION == MEMORY;
  napi_value given[hasMemory + sizeof...(Types)];
  size_t count = hasMemory + sizeof...(Types);
  napi_get_cb_info(env, info, &count, given, nullptr, nullptr);
  void* memory = nullptr;
  size_t size = 0;
  if (count < hasMemory + sizeof...(Types) || (hasMemory && napi_get_arraybuffer_info(env, given[0], &memory, &size) != napi_ok)) {
    napi_throw_type_error(env, nullptr, "a kernel takes its memory, then a number for each argument");
    return nullptr;
  }
  const WithoutDenormals mode;
  apply<CONVENTION>(kernel, env, given + hasMemory, (char*)memory, typename Counted<sizeof...(Types)>::Result{});
  return nullptr;
}

/** Sets the number of compute threads for the calling Node thread, including that thread itself. */
napi_value useThreads(napi_env env, napi_callback_info info) {
  napi_value given;
  size_t count = 1;
  napi_get_cb_info(env, info, &count, &given, nullptr, nullptr);
  if (own) {
    napi_remove_env_cleanup_hook(env, stopPool, own);
    stopPool(own);
  }
  own = startPool(Argument<int>::of(env, given, nullptr) - 1);
  if (own) napi_add_env_cleanup_hook(env, stopPool, own);
  return nullptr;
}

}  // namespace

napi_value exportKernels(napi_env env, napi_value exports) {
#define EXPORT(name, CONVENTION) \
  napi_create_function( \
      env, #name, NAPI_AUTO_LENGTH, [](napi_env env, napi_callback_info info) { return run<CONVENTION>(name, env, info); }, nullptr, &made); \
  napi_set_named_property(env, exports, #name, made);
  napi_value made;
  napi_create_function(env, "useThreads", NAPI_AUTO_LENGTH, useThreads, nullptr, &made);
  napi_set_named_property(env, exports, "useThreads", made);
  EXPORT(multiply, MEMORY)
  EXPORT(convolve, MEMORY)
  EXPORT(filterGradient, MEMORY)
  EXPORT(foldedGradient, MEMORY)
  EXPORT(convolveInTiles, MEMORY)
  EXPORT(filterGradientInTiles, MEMORY)
  EXPORT(depthwise, MEMORY)
  EXPORT(depthwiseInputGradient, MEMORY)
  EXPORT(depthwiseFilterGradient, MEMORY)
  EXPORT(activate, MEMORY)
  EXPORT(activateGradient, MEMORY)
  EXPORT(rectified, MEMORY)
  EXPORT(rectifiedGradient, MEMORY)
  EXPORT(dropoutMask, MEMORY)
  EXPORT(combine, MEMORY)
  EXPORT(sumRows, MEMORY)
  EXPORT(copyRows, MEMORY)
  EXPORT(gatherRows, MEMORY)
  EXPORT(sumSegments, MEMORY)
  EXPORT(maxPoolGradient, MEMORY)
  EXPORT(averagePoolGradient, MEMORY)
  EXPORT(averageRows, MEMORY)
  EXPORT(averageRowsGradient, MEMORY)
  EXPORT(maxRows, MEMORY)
  EXPORT(maxRowsGradient, MEMORY)
  EXPORT(normalizeGroups, MEMORY)
  EXPORT(normalizeGroupsGradient, MEMORY)
  EXPORT(normalizeRows, MEMORY)
  EXPORT(normalizeRowsGradient, MEMORY)
  EXPORT(normalizeColumns, MEMORY)
  EXPORT(normalizeColumnsGradient, MEMORY)
  EXPORT(attend, MEMORY)
  EXPORT(attendGradient, MEMORY)
  EXPORT(orthogonalize, MEMORY)
  EXPORT(squares, VECTORS)
  EXPORT(momentumStep, ENTRIES)
  EXPORT(adamStep, ENTRIES)
  EXPORT(meanAhead, ENTRIES)
  EXPORT(directedStep, ENTRIES)
  return exports;
}

}  // namespace KERNEL_SET
