// WebAssembly SIMD loops of the exchange. They need no compiler at install time, and give the same bits on every
// processor. simd.ts documents them. Every array is padded, so a loop may run to the next multiple of its stride.
#include <stdint.h>
#include <wasm_simd128.h>

#define EXPORT(name) __attribute__((export_name(#name))) name
#define LOAD(at) wasm_v128_load(at)
#define STORE(at, value) wasm_v128_store(at, value)
#define EACH(i, count) for (int i = 0; i < (count); i += 4)

static inline int laneSum(v128_t v) {
  v = wasm_i32x4_add(v, wasm_i32x4_shuffle(v, v, 2, 3, 0, 1));
  return wasm_i32x4_extract_lane(wasm_i32x4_add(v, wasm_i32x4_shuffle(v, v, 1, 0, 3, 2)), 0);
}

// The bits of a float without its sign sort like its magnitude, with NaN above infinity.
static inline v128_t magnitudeBits(v128_t floats) { return wasm_v128_and(floats, wasm_i32x4_splat(0x7fffffff)); }
#define INFINITY_BITS 0x7f800000

static inline int laneMax(v128_t v) {
  v = wasm_i32x4_max(v, wasm_i32x4_shuffle(v, v, 2, 3, 0, 1));
  return wasm_i32x4_extract_lane(wasm_i32x4_max(v, wasm_i32x4_shuffle(v, v, 1, 0, 3, 2)), 0);
}

void EXPORT(addTo)(int count, int* into, const int* values) {
  EACH(i, count) STORE(into + i, wasm_i32x4_add(LOAD(into + i), LOAD(values + i)));
}

// Uses double precision, as JavaScript would.
void EXPORT(addUnits)(int count, float* into, const int* values, double unit) {
  for (int i = 0; i < count; i += 2) {
    const v128_t added = wasm_f64x2_mul(wasm_f64x2_convert_low_i32x4(wasm_v128_load64_zero(values + i)), wasm_f64x2_splat(unit));
    const v128_t sum = wasm_f64x2_add(wasm_f64x2_promote_low_f32x4(wasm_v128_load64_zero(into + i)), added);
    wasm_v128_store64_lane(into + i, wasm_f32x4_demote_f64x2_zero(sum), 0);
  }
}

int EXPORT(weightedSum)(int count, const int* values, const int* weights) {
  v128_t sum = wasm_i32x4_splat(0);
  EACH(i, count) sum = wasm_i32x4_add(sum, wasm_i32x4_mul(LOAD(values + i), LOAD(weights + i)));
  return laneSum(sum);
}

void EXPORT(sharedWeights)(int count, float* start, const int* sum, float unit) {
  // Subtracting the negated change preserves an untouched -0, which adding +0 would not.
  EACH(i, count) {
    const v128_t negated = wasm_f32x4_convert_i32x4(wasm_i32x4_neg(LOAD(sum + i)));
    STORE(start + i, wasm_f32x4_sub(LOAD(start + i), wasm_f32x4_mul(negated, wasm_f32x4_splat(unit))));
  }
}

// Drops the lowest `dropped` bits of the mantissa, with ties to even.
static inline v128_t rounded(v128_t bits, int dropped) {
  const v128_t odd = wasm_v128_and(wasm_u32x4_shr(bits, dropped), wasm_i32x4_splat(1));
  bits = wasm_i32x4_add(wasm_i32x4_add(bits, odd), wasm_i32x4_splat((1 << (dropped - 1)) - 1));
  return wasm_v128_and(bits, wasm_i32x4_splat(-(1 << dropped)));
}

void EXPORT(roundToBfloat16)(int count, float* values) { EACH(i, count) STORE(values + i, rounded(LOAD(values + i), 16)); }

void EXPORT(roundToFloat16)(int count, float* values) {
  // Below 2^-14, float16 numbers are 2^-24 apart, which is the spacing of float32 numbers near 0.75.
  const v128_t rounder = wasm_f32x4_splat(0.75f);
  EACH(i, count) {
    const v128_t value = LOAD(values + i);
    const v128_t isSubnormal = wasm_f32x4_lt(wasm_f32x4_abs(value), wasm_f32x4_splat(0x1p-14f));
    const v128_t subnormal = wasm_f32x4_sub(wasm_f32x4_add(value, rounder), rounder);
    STORE(values + i, wasm_v128_bitselect(subnormal, rounded(value, 13), isSubnormal));
  }
}

int EXPORT(gather)(int count, const float* values, unsigned* positions, float threshold, unsigned first) {
  const v128_t least = wasm_f32x4_splat(threshold);
  int found = 0;
  for (int low = 0; low < count; low += 64) {
    uint64_t hits = 0;
    EACH(i, 64) hits |= (uint64_t)wasm_i32x4_bitmask(wasm_f32x4_ge(wasm_f32x4_abs(LOAD(values + low + i)), least)) << i;
    for (; hits != 0; hits &= hits - 1) positions[found++] = first + low + __builtin_ctzll(hits);
  }
  return found;
}

// Block-wise quantization. protocols/updates/README.md describes the payload.
#define BLOCK 64
#define MAX_MAGNITUDE (1 << 28)
#define MAX_CODE 208

static inline int stepOf(int code) { return code < 8 ? code : (8 + (code & 7)) << ((code >> 3) - 1); }

// Returns the code of the smallest step at which `largest` rounds to a level of at most `top`, or 0 if it rounds to 0.
static inline int stepCode(float largest, int top) {
  if (largest < 0.5f) return 0;
  const int limit = MAX_MAGNITUDE / top;
  const float wanted = largest / (top + 0.5f);
  const int whole = wanted < limit ? (int)wanted : limit;
  const int shift = whole < 8 ? 0 : 28 - __builtin_clz(whole);
  const int code = 8 * shift + (whole >> shift);
  return stepOf(code) < wanted && stepOf(code + 1) <= limit ? code + 1 : code;
}

int EXPORT(quantize)(int count, const float* entries, int* values, uint8_t* payload, int bits, float unit) {
  const int top = (1 << (bits - 1)) - 1;
  uint8_t* next = payload;
  for (int low = 0; low < count; low += BLOCK) {
    v128_t largest = wasm_i32x4_splat(0);
    EACH(i, BLOCK) largest = wasm_i32x4_max(largest, magnitudeBits(LOAD(entries + low + i)));
    const int largestBits = laneMax(largest);
    if (largestBits >= INFINITY_BITS) return -1;
    const int code = stepCode(wasm_f32x4_extract_lane(wasm_i32x4_splat(largestBits), 0) / unit, top);
    *next++ = code;
    const v128_t step = wasm_i32x4_splat(stepOf(code));
    const v128_t scale = wasm_f32x4_splat(code == 0 ? 0 : 1 / (stepOf(code) * unit));
    for (int part = 0; part < BLOCK; part += 16) {
      v128_t levels[4];
      for (int k = 0; k < 4; k++) {
        const int at = low + part + 4 * k;
        v128_t level = wasm_f32x4_nearest(wasm_f32x4_mul(LOAD(entries + at), scale));
        level = wasm_f32x4_pmax(wasm_f32x4_pmin(level, wasm_f32x4_splat(top)), wasm_f32x4_splat(-top));
        level = wasm_i32x4_trunc_sat_f32x4(level);
        STORE(values + at, wasm_i32x4_mul(level, step));
        levels[k] = wasm_i32x4_add(level, wasm_i32x4_splat(top));
      }
      if (code == 0) continue;
      const v128_t bytes = wasm_u8x16_narrow_i16x8(
        wasm_i16x8_narrow_i32x4(levels[0], levels[1]), wasm_i16x8_narrow_i32x4(levels[2], levels[3]));
      for (int plane = 0; plane < bits; plane++) {
        const uint16_t mask = wasm_i8x16_bitmask(wasm_i16x8_shl(bytes, 7 - plane));
        __builtin_memcpy(next, &mask, 2);
        next += 2;
      }
    }
  }
  return next - payload;
}

int EXPORT(dequantize)(int count, int* values, const uint8_t* payload, int length, int bits) {
  const int top = (1 << (bits - 1)) - 1;
  const v128_t spread = wasm_i8x16_make(0, 0, 0, 0, 0, 0, 0, 0, 1, 1, 1, 1, 1, 1, 1, 1);
  const v128_t lanes = wasm_u8x16_make(1, 2, 4, 8, 16, 32, 64, 128, 1, 2, 4, 8, 16, 32, 64, 128);
  int at = 0;
  for (int low = 0; low < count; low += BLOCK) {
    if (at >= length) return -1;
    const int code = payload[at++];
    if (code == 0) {
      EACH(i, BLOCK) STORE(values + low + i, wasm_i32x4_splat(0));
      continue;
    }
    if (code > MAX_CODE || stepOf(code) > MAX_MAGNITUDE / top || at + 8 * bits > length) return -1;
    const v128_t step = wasm_i32x4_splat(stepOf(code));
    for (int part = 0; part < BLOCK; part += 16) {
      v128_t bytes = wasm_i8x16_splat(0);
      for (int plane = bits - 1; plane >= 0; plane--) {
        const v128_t mask = wasm_i8x16_swizzle(wasm_v128_load16_splat(payload + at + 2 * plane), spread);
        bytes = wasm_i8x16_sub(wasm_i8x16_add(bytes, bytes), wasm_i8x16_eq(wasm_v128_and(mask, lanes), lanes));
      }
      at += 2 * bits;
      if (wasm_v128_any_true(wasm_u8x16_gt(bytes, wasm_u8x16_splat(2 * top)))) return -1;
      const v128_t levels = wasm_i8x16_sub(bytes, wasm_i8x16_splat(top));
      const v128_t halves[2] = {wasm_i16x8_extend_low_i8x16(levels), wasm_i16x8_extend_high_i8x16(levels)};
      for (int k = 0; k < 2; k++) {
        STORE(values + low + part + 8 * k, wasm_i32x4_mul(wasm_i32x4_extend_low_i16x8(halves[k]), step));
        STORE(values + low + part + 8 * k + 4, wasm_i32x4_mul(wasm_i32x4_extend_high_i16x8(halves[k]), step));
      }
    }
  }
  return at;
}

#include "portable.h"
#include "dead-zone.c"
#include "matrices.c"
#include "int16-matmul.c"
#include "vectors.c"
