// The vectors of the kernels that are compiled to WebAssembly, AVX2 and AVX-512. Their arrays are not padded.
//
// All builds give the same bits: an operation that is LANES wide never mixes its lanes, and sums use four lanes.
#include <stdint.h>

#ifdef __wasm__
#include <wasm_simd128.h>
#define LANES 4
#define SWAP_BYTES(word) \
  ((uint64_t)wasm_i64x2_extract_lane(wasm_i8x16_swizzle(wasm_i64x2_splat(word), wasm_i64x2_const(0x0001020304050607, 0)), 0))
#define KERNEL(name) __attribute__((export_name(#name))) name
#define PAIR_DOTS(a, b) ((Ints)wasm_i32x4_dot_i16x8((v128_t)(a), (v128_t)(b)))
#define SIGN_BITS(ints) wasm_i32x4_bitmask((v128_t)(ints))
#define NARROW(a, b) ((Ints)wasm_i16x8_narrow_i32x4((v128_t)(a), (v128_t)(b)))
#elif LANES == 16
#define KERNEL(name) name
#define SWAP_BYTES __builtin_bswap64
#define PAIR_DOTS(a, b) ((Ints)_mm512_madd_epi16((__m512i)(a), (__m512i)(b)))
#define SIGN_BITS(ints) _mm512_movepi32_mask((__m512i)(ints))
#define NARROW(a, b) \
  ((Ints)_mm512_permutexvar_epi64((__m512i){0, 2, 4, 6, 1, 3, 5, 7}, _mm512_packs_epi32((__m512i)(a), (__m512i)(b))))
#else
#define KERNEL(name) name
#define SWAP_BYTES __builtin_bswap64
#define PAIR_DOTS(a, b) ((Ints)_mm256_madd_epi16((__m256i)(a), (__m256i)(b)))
#define SIGN_BITS(ints) _mm256_movemask_ps((__m256)(ints))
#define NARROW(a, b) ((Ints)_mm256_permute4x64_epi64(_mm256_packs_epi32((__m256i)(a), (__m256i)(b)), 0xd8))
#endif

typedef float Floats __attribute__((ext_vector_type(LANES), aligned(4), may_alias));
typedef int Ints __attribute__((ext_vector_type(LANES), aligned(4), may_alias));
typedef float Quad __attribute__((ext_vector_type(4), aligned(4), may_alias));

// See src/sum/fixed-point.ts.
#define MAX_MAGNITUDE (1 << 28)

#define FLOATS(at) (*(Floats*)(at))
#define INTS(at) (*(Ints*)(at))
#define QUAD(at) (*(Quad*)(at))
#define UNROLLED(i, count) _Pragma("clang loop unroll(full)") for (int i = 0; i < (count); i++)
// Hardware prefetchers stop at the end of each page. A prefetch never faults.
#define PREFETCH_AHEAD(at) __builtin_prefetch((const char*)(at) + 2048)

static inline int smaller(int a, int b) { return a < b ? a : b; }

static inline int larger(int a, int b) { return a > b ? a : b; }

static inline float quadSum(Quad v) { return (v[0] + v[2]) + (v[1] + v[3]); }

// Lanes from `count` on are zero.
static inline Floats loadFirst(const float* values, int count) {
  if (__builtin_expect(count >= LANES, 1)) return FLOATS(values);
  Floats first = 0;
  UNROLLED(i, LANES) if (i < count) first[i] = values[i];
  return first;
}

static inline void storeFirst(float* into, Floats values, int count) {
  if (__builtin_expect(count >= LANES, 1)) FLOATS(into) = values;
  else UNROLLED(i, LANES) if (i < count) into[i] = values[i];
}

static inline unsigned firstLanes(int count) { return (1u << smaller(count, LANES)) - 1; }

// Copies the words that have a bit in `mask` to the start of `into`. It accesses up to `count` of both, and at most LANES.
static inline void compress(float* into, const float* words, unsigned mask, int count) {
#if LANES == 16
  storeFirst(into, _mm512_maskz_compress_ps(mask, loadFirst(words, count)), count);
#else
  for (int i = 0; i < smaller(count, LANES); into += mask >> i++ & 1) *(int*)into = ((const int*)words)[i];
#endif
}
