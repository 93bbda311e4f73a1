// Selects the kernels for the best instruction set that this processor supports.
#include <node_api.h>

#if defined(__x86_64__) || defined(_M_X64)
namespace avx512 { napi_value exportKernels(napi_env env, napi_value exports); }
namespace avx2 { napi_value exportKernels(napi_env env, napi_value exports); }
#endif
namespace plain { napi_value exportKernels(napi_env env, napi_value exports); }

NAPI_MODULE_INIT() {
#if defined(__x86_64__) || defined(_M_X64)
  __builtin_cpu_init();
  if (__builtin_cpu_supports("avx512f") && __builtin_cpu_supports("avx512vl") && __builtin_cpu_supports("avx512dq")) {
    return avx512::exportKernels(env, exports);
  }
  if (__builtin_cpu_supports("avx2") && __builtin_cpu_supports("fma")) return avx2::exportKernels(env, exports);
#endif
  return plain::exportKernels(env, exports);
}
