import type { TensorInfo } from '@tensorflow/tfjs-core';
import { type KernelName, kernels } from '../kernel-set.ts';
import { addressOf, asMatrices, type FusedKernels, scratchOf, type WasmBackend } from './wasm-backend.ts';

type Inputs = Readonly<{ x: TensorInfo; gain?: TensorInfo; bias?: TensorInfo; dy: TensorInfo; saved0?: TensorInfo }>;
type Settings = Readonly<{ epsilon: number; groups: number }>;
type Shape = readonly number[];

/** Number of floats of scratch memory per channel. See `Columns` in kernels/normalization.cc. */
const CHANNEL_SCRATCH = 4;

interface Normalization {
  readonly forward: KernelName;
  readonly gradient: KernelName;
  /** Set if the forward kernel saves means and variances for the gradient. Returns their shape. */
  readonly momentsOf?: (shape: Shape) => Shape;
  /** Returns the arguments that follow the tensors in both kernels. */
  argumentsOf(shape: Shape, settings: Settings, backend: WasmBackend): number[];
}

export const layerNormalization = kernelsOf({
  forward: 'normalizeRows',
  gradient: 'normalizeRowsGradient',
  argumentsOf: (shape, { epsilon }) => [...shape, epsilon],
});

export const batchNormalization = kernelsOf({
  forward: 'normalizeColumns',
  gradient: 'normalizeColumnsGradient',
  momentsOf: (shape) => [2, shape.at(-1)!],
  argumentsOf: (shape, { epsilon }, backend) => [...shape, epsilon, channelScratch(shape, backend)],
});

export const groupNormalization = kernelsOf({
  forward: 'normalizeGroups',
  gradient: 'normalizeGroupsGradient',
  momentsOf: (shape) => [shape[0]!, 2, shape.at(-1)!],
  argumentsOf: (shape, { groups, epsilon }, backend) => [
    ...asMatrices(shape),
    groups,
    epsilon,
    channelScratch(shape, backend),
  ],
});

function channelScratch(shape: Shape, backend: WasmBackend): number {
  return scratchOf(CHANNEL_SCRATCH * shape.at(-1)!, backend);
}

function kernelsOf({ forward, gradient, momentsOf, argumentsOf }: Normalization): FusedKernels {
  return {
    forward(args) {
      const { x, gain, bias } = args.inputs as unknown as Inputs;
      const backend = args.backend as WasmBackend;
      const shapes = momentsOf ? [x.shape, momentsOf(x.shape)] : [x.shape];
      const outputs = shapes.map((shape) => backend.makeOutput(shape, 'float32'));
      const tensors = [x, gain, bias, ...outputs].map((each) => addressOf(each, backend));
      kernels()[forward](...tensors, ...argumentsOf(x.shape, args.attrs as Settings, backend));
      return outputs;
    },
    gradient(args) {
      const { x, gain, bias, dy, saved0: moments } = args.inputs as unknown as Inputs;
      const backend = args.backend as WasmBackend;
      const into = [x, gain, bias].map((each) => each && backend.makeOutput(each.shape, 'float32'));
      const tensors = [x, gain, dy, ...into, ...(moments ? [moments] : [])].map((each) => addressOf(each, backend));
      kernels()[gradient](...tensors, ...argumentsOf(x.shape, args.attrs as Settings, backend));
      return into.filter((each) => each !== undefined);
    },
  };
}
