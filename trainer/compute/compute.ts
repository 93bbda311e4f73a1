import type { Tensor } from '@tensorflow/tfjs-core';
import type { BackendName } from '../../src/config/backends.ts';
import type { Scores } from '../../src/config/metrics.ts';
import type { Layout } from '../../src/config/variable-layout.ts';
import type { BatchInputs, Minibatch } from '../data/dataset.ts';

/**
 * Runs forward and backward passes of one model, given a flat vector of `layout.size` float32 parameters. It keeps no
 * state between calls, so several peers can share one instance.
 */
export interface Compute {
  readonly backend: BackendName;
  readonly layout: Layout;
  /** Writes the gradient of the mean loss to `into` and returns the mean loss. */
  gradient(parameters: Float32Array, batch: Minibatch, into: Float32Array): Promise<number>;
  /** Returns the mean loss without computing a gradient. */
  loss(parameters: Float32Array, batch: Minibatch): Promise<number>;
  /** Returns mean scores over any number of samples, processed in chunks. Writes per-sample losses to `losses`. */
  evaluate(parameters: Float32Array, samples: Minibatch, losses?: Float32Array): Promise<Scores>;
  /** Runs inference and returns the concatenated outputs of all samples. */
  outputs(parameters: Float32Array, samples: BatchInputs): Promise<Float32Array>;
  /** Returns the input activations of the layer that owns the tensor at the given layout index. */
  layerInputs(tensor: number, parameters: Float32Array, samples: BatchInputs): Promise<LayerInputs>;
  /** Computes batch norm statistics from the samples and writes them into `parameters`. */
  measure(parameters: Float32Array, samples: BatchInputs): Promise<void>;
  /** Computes gradients without copying them off the device. Omitted if the backend has no device. */
  readonly differentiate?: Differentiate;
  dispose(): void;
}

/** The input activations of a layer for several samples. */
export interface LayerInputs {
  readonly count: number;
  /** Shape of one sample. */
  readonly shape: readonly number[];
  readonly values: Float32Array;
}

/**
 * Returns the mean loss of a minibatch, followed by the gradient of each trainable variable. All tensors stay on the
 * backend. Call it inside `onBackend` and `tidy`.
 *
 * @param variables One for each tensor of the layout.
 */
export type Differentiate = (variables: readonly Tensor[], batch: Minibatch) => [loss: Tensor, ...gradients: Tensor[]];

/** The default backend of a simulation. Single-threaded WebAssembly gives the same bits on every machine. */
export const REPRODUCIBLE_BACKEND: BackendName = 'wasm';

/** Returns whether a backend keeps its tensors in GPU memory. */
export function isGpu(name: BackendName): boolean {
  return name === 'tensorflow-gpu' || name === 'webgpu';
}

/** Returns whether several worker threads can each run this backend. Native TensorFlow has its own thread pool. */
export function computesInThreads(name: BackendName): boolean {
  return name === 'native' || name === 'wasm' || name === 'cpu';
}

/** Returns whether a backend has tensor memory of its own, so that reading and writing values takes a transfer. */
export function hasDeviceMemory(name: BackendName): boolean {
  return isGpu(name) || name === 'tensorflow';
}
