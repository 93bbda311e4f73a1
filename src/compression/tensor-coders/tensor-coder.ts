/** The tensor metadata that the encoder and decoder share. */
export interface TensorContext {
  /** The shape of the row-major tensor. The last dimension is the layer's outputs. */
  readonly shape: readonly number[];
  /** The codebook size. Codes range from 0 to `levels`. */
  readonly levels: number;
}

/**
 * Losslessly compresses the codes of a `CodedTensor`. Every coder is tested against this contract: `decode(encode(x))`
 * equals x, and any other input either decodes to valid codes or throws MESSAGE_INVALID, using bounded memory.
 */
export interface TensorCoder {
  /** Identifies the coder in a `.mur` file. */
  readonly id: number;
  readonly name: string;
  /** Returns whether the coder is worth trying on this tensor. If omitted, it is always tried. */
  suits?(codes: Uint8Array, context: TensorContext): boolean;
  encode(codes: Uint8Array, context: TensorContext): Uint8Array;
  decode(bytes: Uint8Array, context: TensorContext): Uint8Array;
}
