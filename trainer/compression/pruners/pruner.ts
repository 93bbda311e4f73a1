import type { MagnitudePruner } from '../../../src/compression/pruners/magnitude.ts';
import type { Layout, TensorSlot } from '../../../src/config/variable-layout.ts';
import type { MethodStates } from '../../../src/methods/method-states.ts';
import type { LayerInputs } from '../../compute/compute.ts';

/**
 * Selects which weights to keep. Pruners differ in how they score a weight's importance and in how they divide the
 * overall density between tensors.
 */
export interface Pruner extends MagnitudePruner {
  /** Creates the importance scorer. If omitted, a weight's importance is its magnitude. */
  readonly createScorer?: (layout: Layout) => ImportanceScorer;
  /** Whether the scorer has `learn`, and so needs every gradient in host memory. */
  readonly readsGradients?: true;
  /** Describes what this pruner requires but the model lacks, or returns null. If omitted, all models are supported. */
  readonly unmetRequirement?: (layout: Layout) => string | null;
}

/** Returns the input activations of a tensor's layer for a few samples. */
export type GetLayerInputs = (kernel: TensorSlot) => Promise<LayerInputs>;

/** Computes the importance scores that a pruner compares with its thresholds. */
export interface ImportanceScorer {
  /** What checkpoints save of the scores. */
  readonly states?: MethodStates;
  /** Adds noise to the weights before the forward pass. */
  addNoise?(weights: Float32Array): void;
  /** Called with each local gradient and the weights it was computed at. */
  learn?(weights: Float32Array, gradient: Float32Array): void;
  /** Collects layer activations. It is called before `writeScores`. */
  observe?(parameters: Float32Array, layerInputs: GetLayerInputs): Promise<void>;
  /** Writes one score per parameter to `into`. A score's magnitude is the parameter's importance. */
  writeScores(parameters: Float32Array, into: Float32Array): void;
}
