import type { Delta, Range } from '../sum/delta.ts';
import type { TensorLayout } from '../sum/tensor-layout.ts';
import { invalidMessage, type MurmurError } from '../support/errors.ts';

/** The context that the encoder and decoder share: the tensor layout, the partition and the fixed-point unit. */
export interface CodecContext {
  readonly layout: TensorLayout;
  readonly range: Range;
  /** Size of one fixed-point step, a power of two. */
  readonly unit: number;
  /** Memory that the codec may use for the delta, if it is long enough. */
  readonly into?: Int32Array | undefined;
}

/** Returns uninitialized memory for the positions and the values of a delta. */
export function deltaMemory(into: CodecContext['into'], positions: number, values: number): [Uint32Array, Int32Array] {
  if (into === undefined || into.length < positions + values)
    return [new Uint32Array(positions), new Int32Array(values)];
  return [new Uint32Array(into.buffer, into.byteOffset, positions), into.subarray(positions, positions + values)];
}

/** The encoded form of one update. */
export interface EncodedDelta {
  /** Fixed-point scale factors, such as one per tensor in the update, in layout order. Empty if the codec uses none. */
  readonly magnitudes: readonly number[];
  readonly payload: Uint8Array;
}

/**
 * Compresses updates for the wire. Every codec is tested against this contract:
 *
 * - `decode(encode(x).encoded)` is bit-identical to `encode(x).delta`, so the sender subtracts from its residual
 * exactly what every receiver adds.
 * - For any other input, `decode` uses bounded memory and either returns a delta inside the range or throws
 * MESSAGE_INVALID.
 */
export interface UpdateCodec {
  /** Identifies the codec on the wire. */
  readonly id: number;
  readonly name: string;
  /**
   * Quantizes the entries of `residual` at `positions` to fixed point and encodes them.
   *
   * @param positions ascending indices into `residual`, all inside the range; null selects the whole range
   */
  encode(
    residual: Float32Array,
    positions: Uint32Array | null,
    context: CodecContext,
  ): { encoded: EncodedDelta; delta: Delta };
  decode(encoded: EncodedDelta, context: CodecContext): Delta;
  /** Returns how many words of `into` a payload needs. A codec without this method ignores that memory. Throws MESSAGE_INVALID. */
  decodedWords?(payload: Uint8Array, range: Range): number;
}

/** Creates the error that a decoder throws for a malformed update. */
export function invalidUpdate(field: 'code' | 'magnitudes' | 'payload', problem: string): MurmurError {
  return invalidMessage('update', field, problem);
}
