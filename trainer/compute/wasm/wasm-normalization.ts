import type { TensorInfo } from '@tensorflow/tfjs-core';
import { type KernelName, kernels } from '../kernel-set.ts';
import { addressOf, asMatrices, type FusedKernels, scratchOf, type WasmBackend } from './wasm-backend.ts';

type Inputs = Readonly<{ x: TensorInfo; gain?: TensorInfo; bias?: TensorInfo; dy: TensorInfo }>;
type Settings = Readonly<{ epsilon: number; groups: number }>;

/** Number of floats of scratch memory per channel. See `Columns` in kernels/normalization.cc. */
const CHANNEL_SCRATCH = 6;

export const layerNormalization = normalization('normalizeRows', 'normalizeRowsGradient', (shape, { epsilon }) => [
  ...shape,
  epsilon,
]);

export const batchNormalization = normalization(
  'normalizeColumns',
  'normalizeColumnsGradient',
  (shape, { epsilon }, backend) => [...shape, epsilon, scratchOf(CHANNEL_SCRATCH * shape.at(-1)!, backend)],
);

export const groupNormalization = normalization(
  'normalizeGroups',
  'normalizeGroupsGradient',
  (shape, { groups, epsilon }, backend) => [
    ...asMatrices(shape),
    groups,
    epsilon,
    scratchOf(CHANNEL_SCRATCH * shape.at(-1)!, backend),
  ],
);

/** @param argumentsOf Returns the arguments that follow the tensors in both kernels. */
function normalization(
  forward: KernelName,
  gradient: KernelName,
  argumentsOf: (shape: readonly number[], settings: Settings, backend: WasmBackend) => number[],
): FusedKernels {
  return {
    forward(args) {
      const { x, gain, bias } = args.inputs as unknown as Inputs;
      const backend = args.backend as WasmBackend;
      const y = backend.makeOutput(x.shape, 'float32');
      const tensors = [x, gain, bias, y].map((each) => addressOf(each, backend));
      kernels()[forward](...tensors, ...argumentsOf(x.shape, args.attrs as Settings, backend));
      return y;
    },
    gradient(args) {
      const { x, gain, bias, dy } = args.inputs as unknown as Inputs;
      const backend = args.backend as WasmBackend;
      const into = [x, gain, bias].map((each) => each && backend.makeOutput(each.shape, 'float32'));
      const tensors = [x, gain, dy, ...into].map((each) => addressOf(each, backend));
      kernels()[gradient](...tensors, ...argumentsOf(x.shape, args.attrs as Settings, backend));
      return into.filter((each) => each !== undefined);
    },
  };
}
