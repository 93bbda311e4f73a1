import type { Delta, Range } from '../sum/delta.ts';
import type { TensorLayout } from '../sum/tensor-layout.ts';
import { MurmurError } from '../support/errors.ts';

/** What both ends of a code know beforehand: the layout of the run's model, the partition, and the fixed point's unit. */
export interface CodeContext {
  readonly layout: TensorLayout;
  readonly range: Range;
  /** Size of one fixed-point step, a power of two. */
  readonly unit: number;
}

/** A coded part of `residual`. */
export interface EncodedDelta {
  /** One fixed-point magnitude per tensor touched, in layout order; empty where the code needs none. */
  readonly magnitudes: readonly number[];
  readonly payload: Uint8Array;
}

/**
 * A way to write updates. The contract, tested over all codes: `decode(encode(x).encoded)` equals `encode(x).delta`
 * to the bit, so that the sender subtracts exactly what every receiver adds; and `decode` of any other bytes either
 * gives a delta inside the range or throws MESSAGE_INVALID, in bounded memory.
 */
export interface UpdateCode {
  /** Its number on the wire. */
  readonly id: number;
  readonly name: string;
  /**
   * Quantizes the entries of `residual` at `positions` (absolute, ascending, inside the range; null takes the whole
   * range) to fixed point and codes them.
   */
  encode(
    residual: Float32Array,
    positions: Uint32Array | null,
    context: CodeContext,
  ): { encoded: EncodedDelta; delta: Delta };
  decode(encoded: EncodedDelta, context: CodeContext): Delta;
}

/** What decoding throws on coded updates that no encoder writes. */
export function invalidUpdate(field: 'code' | 'magnitudes' | 'payload', problem: string): MurmurError {
  return new MurmurError({ code: 'MESSAGE_INVALID', message: 'update', field, problem });
}
