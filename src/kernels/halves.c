// Conversions between float32 and the bits of 16-bit floats. halves.ts documents them.
#define BITS(value) __builtin_bit_cast(unsigned, (float)(value))
#define FLOAT_OF(bits) __builtin_bit_cast(float, (unsigned)(bits))

void KERNEL(fromBfloat16)(unsigned* restrict into, const uint16_t* restrict halves, int count) { EACH(i) into[i] = (unsigned)halves[i] << 16; }

void KERNEL(toBfloat16)(uint16_t* restrict into, const float* restrict values, int count) {
  EACH(i) into[i] = BITS(withoutBits(values[i], 16)) >> 16;
}

// The exponent's bias is 127 in float32 and 15 in float16.
#define REBIAS ((127 - 15) << 23)
#define HALF_INFINITY 0x7c00
#define HALF_NORMAL 0x400

void KERNEL(fromFloat16)(unsigned* restrict into, const uint16_t* restrict halves, int count) {
  EACH(i) {
    const int magnitude = halves[i] & 0x7fff;
    const unsigned normal = (magnitude << 13) + (magnitude < HALF_INFINITY ? REBIAS : 2 * REBIAS);
    into[i] = (unsigned)(halves[i] & 0x8000) << 16 | (magnitude < HALF_NORMAL ? BITS(magnitude * 0x1p-24f) : normal);
  }
}

// Float32 numbers from 0.5 on are as far apart as subnormal float16 numbers.
void KERNEL(toFloat16)(uint16_t* restrict into, const float* restrict values, int count) {
  EACH(i) {
    const float magnitude = __builtin_fabsf(values[i]);
    const int normal = smaller(HALF_INFINITY, (BITS(withoutBits(magnitude, 13)) - REBIAS) >> 13);
    into[i] = (BITS(values[i]) >> 16 & 0x8000) | (magnitude < 0x1p-14f ? BITS(magnitude + 0.5f) - BITS(0.5f) : normal);
  }
}
