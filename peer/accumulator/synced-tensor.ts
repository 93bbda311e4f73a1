import type { OutputAxis } from '../../src/compression/named/geometry.ts';
import type { TensorSpec } from '../../src/sum/tensor-layout.ts';

/** What a sync needs to know about a trainable tensor. */
export interface SyncedTensor extends TensorSpec {
  /** The precision in which the loop stores the tensor. Defaults to float32. */
  readonly precision?: 'float32' | 'bfloat16' | 'float16' | 'integer';
  /** Set for the weight of a linear layer or a convolution. */
  readonly outputAxis?: OutputAxis | undefined;
}
