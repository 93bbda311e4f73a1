import type { Tensor } from '@tensorflow/tfjs-core';
import type { Minibatch } from '../data/dataset.ts';
import type { Layout } from '../models/layout.ts';
import type { Scores } from '../tasks/metrics.ts';

/**
 * Differentiates one model over a flat parameter vector of `layout.size` float32 entries. Stateless between calls:
 * several peers of a simulation share one instance. Asynchronous, so that a worker thread can serve it.
 */
export interface Compute {
  /** The backend's name, as printed and reported. */
  readonly backend: BackendName;
  readonly layout: Layout;
  /** Writes d(mean loss)/d(parameters) over `into` (same length) and returns the mean loss. */
  gradient(parameters: Float32Array, batch: Minibatch, into: Float32Array): Promise<number>;
  /** The mean loss alone. */
  loss(parameters: Float32Array, batch: Minibatch): Promise<number>;
  /** Means over any number of samples; the implementation cuts them into pieces that fit. Writes the loss of each over `losses`. */
  evaluate(parameters: Float32Array, samples: Minibatch, losses?: Float32Array): Promise<Scores>;
  /** What the network gives for samples, one after the other. */
  outputs(parameters: Float32Array, samples: Pick<Minibatch, 'count' | 'inputs'>): Promise<Float32Array>;
  /** What the layer of a tensor, by its place in the layout, is given for samples, one after the other. */
  layerInputs(
    tensor: number,
    parameters: Float32Array,
    samples: Pick<Minibatch, 'count' | 'inputs'>,
  ): Promise<LayerInputs>;
  /** Writes what batch norms need of these samples over the statistics among the parameters. */
  measure(parameters: Float32Array, samples: Pick<Minibatch, 'count' | 'inputs'>): Promise<void>;
  /** For who keeps vectors on the backend; left out where there is no device. */
  readonly differentiate?: Differentiate;
  dispose(): void;
}

/** Of some samples, as a layer gets them. */
export interface LayerInputs {
  readonly count: number;
  /** Of one sample. */
  readonly shape: readonly number[];
  readonly values: Float32Array;
}

/**
 * The mean loss of a minibatch, then its gradient for each variable that learns, all of which stay on the backend. To be called there,
 * and in a `tidy`.
 *
 * @param variables one for each tensor of the layout
 */
export type Differentiate = (variables: readonly Tensor[], batch: Minibatch) => [loss: Tensor, ...gradients: Tensor[]];

/** Best first is the order of choice where none is forced. */
export const backendNames = ['tensorflow-gpu', 'webgpu', 'native', 'tensorflow', 'wasm', 'cpu'] as const;
export type BackendName = (typeof backendNames)[number];

/** Whether tensors of a backend lie in another memory than the process'. */
export function isGpu(name: BackendName): boolean {
  return name === 'tensorflow-gpu' || name === 'webgpu';
}

/** Whether several threads of a process can compute at a time, each for itself. TensorFlow's library has threads of its own. */
export function computesInThreads(name: BackendName): boolean {
  return name === 'native' || name === 'wasm' || name === 'cpu';
}
