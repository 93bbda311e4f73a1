// A Node-API addon with the portable kernels for Linux on x64. It links to no C library, and exports nothing on a
// processor without vectors of LANES floats.
#include <cpuid.h>
#include <immintrin.h>
#include <node_api.h>

#if LANES == 16
#define TARGET "avx512f,avx512bw,avx512dq,avx512vl,bmi,bmi2,lzcnt"
enum { FEATURES = bit_AVX512F | bit_AVX512BW | bit_AVX512DQ | bit_AVX512VL | bit_BMI | bit_BMI2, VECTOR_STATES = 0xe6 };
#else
#define TARGET "avx2,bmi,bmi2,lzcnt"
enum { FEATURES = bit_AVX2 | bit_BMI | bit_BMI2, VECTOR_STATES = 6 };
#endif

#include "memory.c"
#pragma clang attribute push(__attribute__((target(TARGET))), apply_to = function)
#include "kernels.c"
#include "scatter.c"
#pragma clang attribute pop

#define MAX_OPERANDS 14

static void* arrayOf(napi_env env, napi_value value) {
  void* data = 0;
  napi_get_typedarray_info(env, value, 0, 0, &data, 0, 0);
  return data;
}

static double numberOf(napi_env env, napi_value value) {
  double number = 0;
  napi_get_value_double(env, value, &number);
  return number;
}

// An operand is an array, an integer or a float.
#define A(index) arrayOf(env, operands[index])
#define I(index) (int64_t)numberOf(env, operands[index])
#define F(index) numberOf(env, operands[index])

#define EXPORTS(PROCEDURE, FUNCTION) \
  PROCEDURE(matmul, A(0), A(1), A(2), A(3), I(4), I(5), I(6), I(7), I(8), I(9), I(10)) \
  PROCEDURE(layerMatmul, A(0), A(1), A(2), A(3), A(4), I(5), I(6), I(7), I(8), I(9), I(10), I(11), I(12), I(13)) \
  PROCEDURE(int16Matmul, A(0), A(1), A(2), A(3), A(4), A(5), I(6), I(7), I(8), I(9)) \
  PROCEDURE(sparseProduct, A(0), A(1), A(2), A(3), A(4), A(5), A(6), A(7), A(8), I(9), I(10), I(11), I(12)) \
  PROCEDURE(addRows, A(0), A(1), A(2), I(3), I(4)) \
  PROCEDURE(rowEnergies, A(0), A(1), I(2), I(3)) \
  PROCEDURE(subtractRows, A(0), A(1), A(2), A(3), A(4), A(5), I(6), I(7)) \
  PROCEDURE(maskRows, A(0), A(1), I(2), I(3)) \
  PROCEDURE(combineRows, A(0), A(1), A(2), A(3), A(4), I(5), I(6)) \
  PROCEDURE(addColumnSquares, A(0), A(1), I(2), I(3)) \
  PROCEDURE(addScaledColumns, A(0), A(1), A(2), I(3), I(4)) \
  PROCEDURE(addOuterProducts, A(0), A(1), I(2), I(3)) \
  PROCEDURE(copyAt, A(0), A(1), A(2), I(3), I(4), I(5)) \
  PROCEDURE(writeNearest, A(0), A(1), A(2), A(3), A(4), I(5), I(6), I(7), I(8)) \
  PROCEDURE(nextWeights, A(0), A(1), A(2), A(3), A(4), A(5), A(6), I(7), I(8), I(9), F(10), I(11)) \
  PROCEDURE(countBins, A(0), A(1), I(2), I(3), I(4), I(5)) \
  PROCEDURE(adviseHugePages, A(0), I(1)) \
  PROCEDURE(unmap, I(0), I(1)) \
  PROCEDURE(releasePages, I(0), I(1)) \
  PROCEDURE(addTo, A(0), A(1), I(2)) \
  PROCEDURE(subtractFrom, A(0), A(1), I(2)) \
  PROCEDURE(toCorrection, A(0), A(1), I(2)) \
  PROCEDURE(l1Norm, A(0), A(1), I(2)) \
  PROCEDURE(l1Distance, A(0), A(1), A(2), I(3), F(4)) \
  PROCEDURE(sumOfSquares, A(0), A(1), I(2)) \
  PROCEDURE(sumOfIntegerSquares, A(0), A(1), I(2)) \
  PROCEDURE(divide, A(0), I(1), F(2)) \
  PROCEDURE(fadeAndAdd, A(0), A(1), I(2), F(3), F(4)) \
  PROCEDURE(addWhereNonzero, A(0), A(1), I(2), F(3)) \
  PROCEDURE(addSigns, A(0), A(1), I(2), F(3)) \
  PROCEDURE(averageSquares, A(0), A(1), I(2), F(3)) \
  PROCEDURE(momentumStep, A(0), A(1), A(2), I(3), F(4), F(5)) \
  PROCEDURE(adamStep, A(0), A(1), A(2), A(3), A(4), I(5), F(6), F(7), F(8), F(9), F(10), F(11), F(12)) \
  PROCEDURE(addScaled, A(0), A(1), I(2), F(3)) \
  PROCEDURE(addUnits, A(0), A(1), I(2), F(3)) \
  PROCEDURE(writeFloats, A(0), A(1), I(2), F(3)) \
  PROCEDURE(writeFixedPoint, A(0), A(1), I(2), F(3)) \
  PROCEDURE(sharedWeights, A(0), A(1), I(2), F(3)) \
  PROCEDURE(roundToBfloat16, A(0), I(1)) \
  PROCEDURE(roundToFloat16, A(0), I(1)) \
  PROCEDURE(surveyBlocks, A(0), A(1), A(2), I(3), F(4)) \
  PROCEDURE(magnitudeRange, A(0), A(1), I(2)) \
  PROCEDURE(fromLevels, A(0), I(1), I(2), I(3)) \
  PROCEDURE(beginGaps, A(0), I(1), I(2), I(3), I(4), I(5)) \
  PROCEDURE(shiftEntries, A(0), A(1), A(2), A(3), I(4), I(5)) \
  PROCEDURE(addRowMagnitudes, A(0), A(1), A(2), A(3), I(4), I(5), I(6), I(7)) \
  PROCEDURE(addDenseRowMagnitudes, A(0), A(1), A(2), I(3), I(4), I(5)) \
  PROCEDURE(greatestBits, A(0), A(1), I(2)) \
  PROCEDURE(applyMask, A(0), A(1), I(2)) \
  PROCEDURE(toScores, A(0), A(1), A(2), I(3), F(4)) \
  PROCEDURE(keepFrom, A(0), A(1), I(2), F(3)) \
  PROCEDURE(keepTwoOfFour, A(0), A(1), I(2), I(3)) \
  PROCEDURE(dropPrunedSteps, A(0), A(1), A(2), A(3), I(4)) \
  PROCEDURE(measureGroups, A(0), A(1), I(2), I(3), I(4), I(5)) \
  PROCEDURE(roundToGrid, A(0), A(1), I(2), I(3), I(4), I(5), F(6)) \
  PROCEDURE(roundToCodebook, A(0), A(1), A(2), I(3), I(4)) \
  PROCEDURE(fromBfloat16, A(0), A(1), I(2)) \
  PROCEDURE(toBfloat16, A(0), A(1), I(2)) \
  PROCEDURE(fromFloat16, A(0), A(1), I(2)) \
  PROCEDURE(toFloat16, A(0), A(1), I(2)) \
  FUNCTION(countZeros, A(0), I(1)) \
  FUNCTION(standardizeFloats, A(0), A(1), A(2), A(3), I(4), F(5)) \
  FUNCTION(standardizeDoubles, A(0), A(1), A(2), A(3), I(4), F(5)) \
  FUNCTION(mapFile, I(0), I(1), I(2)) \
  FUNCTION(gather, A(0), A(1), I(2), F(3), I(4)) \
  FUNCTION(quantize, A(0), A(1), A(2), I(3), I(4), F(5)) \
  FUNCTION(dequantize, A(0), A(1), I(2), I(3), I(4)) \
  FUNCTION(findNonzero, A(0), A(1), A(2), I(3)) \
  FUNCTION(toLevels, A(0), A(1), A(2), A(3), I(4), F(5), F(6), F(7)) \
  FUNCTION(findHigher, A(0), A(1), A(2), I(3), I(4)) \
  FUNCTION(writeGaps, A(0), A(1), A(2), A(3), I(4), I(5)) \
  FUNCTION(readGaps, A(0), A(1), A(2), A(3), I(4), I(5), I(6)) \
  FUNCTION(largestMagnitude, A(0), I(1)) \
  FUNCTION(hashedSum, A(0), I(1), I(2), I(3)) \
  FUNCTION(addIntegerEntries, A(0), A(1), A(2), I(3), I(4)) \
  FUNCTION(addScaledEntries, A(0), A(1), A(2), I(3), I(4), F(5)) \
  FUNCTION(scaleAndAddEntries, A(0), A(1), A(2), I(3), I(4), F(5)) \
  FUNCTION(scan, A(0), A(1), A(2), A(3), I(4), F(5), I(6)) \
  FUNCTION(selectBins, A(0), A(1), A(2), A(3), A(4), I(5), I(6), I(7), I(8), I(9)) \
  FUNCTION(hashedEntries, A(0), A(1), I(2), I(3), I(4))

#define BIND(name, expression) \
  static napi_value name##Binding(napi_env env, napi_callback_info info) { \
    size_t count = MAX_OPERANDS; \
    napi_value operands[MAX_OPERANDS], result; \
    napi_get_cb_info(env, info, &count, operands, 0, 0); \
    napi_create_int64(env, expression, &result); \
    return result; \
  }
#define BIND_PROCEDURE(name, ...) BIND(name, (name(__VA_ARGS__), 0))
#define BIND_FUNCTION(name, ...) BIND(name, name(__VA_ARGS__))
EXPORTS(BIND_PROCEDURE, BIND_FUNCTION)

// Takes an address and a size.
static napi_value bufferAtBinding(napi_env env, napi_callback_info info) {
  size_t count = 2;
  napi_value operands[2], buffer = 0;
  napi_get_cb_info(env, info, &count, operands, 0, 0);
  napi_create_external_arraybuffer(env, (void*)I(0), I(1), 0, 0, &buffer);
  return buffer;
}

__attribute__((target("xsave"))) static int isSupported(void) {
  unsigned a, b, c, d;
  if (!__get_cpuid(1, &a, &b, &c, &d) || !(c & bit_OSXSAVE) || (_xgetbv(0) & VECTOR_STATES) != VECTOR_STATES) return 0;
  if (!__get_cpuid(0x80000001, &a, &b, &c, &d) || !(c & bit_LZCNT)) return 0;
  return __get_cpuid_count(7, 0, &a, &b, &c, &d) && (b & FEATURES) == FEATURES;
}

#define PROPERTY(name, ...) {.utf8name = #name, .method = name##Binding},

NAPI_MODULE_INIT() {
  static const napi_property_descriptor properties[] = {EXPORTS(PROPERTY, PROPERTY) PROPERTY(bufferAt)};
  if (isSupported()) napi_define_properties(env, exports, sizeof properties / sizeof *properties, properties);
  return exports;
}
