import type { FusedOperation } from '../../models/layers/fused.ts';
import { activation, gate, rectification } from './wasm-activations.ts';
import { attention } from './wasm-attention.ts';
import type { FusedKernels } from './wasm-backend.ts';
import { batchNormalization, groupNormalization, layerNormalization } from './wasm-normalization.ts';
import { globalAverage, globalMaximum } from './wasm-pooling.ts';

/** The forward and gradient kernels of each fused operation. */
export const fusedKernels: Partial<Record<FusedOperation, FusedKernels>> = {
  Attend: attention,
  Gate: gate,
  Activate: activation,
  Rectify: rectification,
  NormalizeRows: layerNormalization,
  NormalizeColumns: batchNormalization,
  NormalizeGroups: groupNormalization,
  GlobalAverage: globalAverage,
  GlobalMaximum: globalMaximum,
};
