import type { ReplicaPhase, ReplicaSize } from '../../../peer/sync/replica-schedule.ts';
import type { StoredTensor } from '../../../src/compression/coded-tensor.ts';
import type { UnprunedIndices } from '../../../src/kernels/float-vectors.ts';
import type { MethodSettings } from '../../../src/methods/contexts.ts';
import type { MethodStates } from '../../../src/methods/method-states.ts';
import type { StepCompression } from '../../compute/device/device-compression.ts';
import type { GetLayerInputs } from '../pruners/pruner.ts';

/** The settings that control how a peer compresses its own model. */
export interface CompressionBudget {
  /** The target file size. If set, the density is adjusted during training to meet it. */
  readonly bytes?: number | undefined;
  /** The allowed drop in score from post-training compression. If omitted, the weights are saved as trained. */
  readonly loss?: number | undefined;
  /**
   * A student to distill from this model and save in its place. If `loss` is set, the student's size is searched for.
   */
  readonly student?: Student | undefined;
  /** The fraction of weights that remain after pruning. 1 disables pruning. */
  readonly density: number;
  /** The codebook size per weight tensor. Null disables codebook quantization. */
  readonly levels: number | null;
  /** Optional names from `pruners`, `quantizers`, `regularizers` and `tensorCoders`. */
  readonly pruner?: string | undefined;
  readonly quantizer?: string | undefined;
  readonly regularizer?: string | undefined;
  readonly coder?: string | undefined;
  /** Set if the run has methods of its own. */
  readonly methods?: MethodSettings | undefined;
}

/** The compression budget and number of training steps for a distilled model. */
export interface Student {
  readonly budget: CompressionBudget;
  readonly steps: number;
}

/**
 * Prunes and quantizes a peer's model during training. The masks and codebooks are local to the peer. Parameters are
 * flat float32 vectors, and `progress` is the fraction of the run's samples that the swarm has trained on, from 0 to 1.
 */
export interface ModelCompressor {
  /** The entropy coder for the model file. By default each tensor uses the one with the shortest output. */
  readonly coder?: string | undefined;
  /** See `CompressionBudget`. */
  readonly loss?: number | undefined;
  readonly student?: Student | undefined;
  /** See `Learner`. Omitted if the model is not compressed during training. */
  readonly replicaSize?: ReplicaSize;
  /** See `ImportanceScorer.states`. */
  readonly methodStates?: MethodStates | undefined;
  /** Whether the model will be pruned or quantized during training, and that has not begun yet. */
  readonly isPending: boolean;
  /** Whether the model has codebooks, but has not trained with them for long enough to recover. */
  readonly hasUntrainedCodebooks: boolean;
  /** Changes what the following steps train, but not what is saved. */
  enter(phase: ReplicaPhase): void;
  /** Adds noise to the weights before the forward pass, if the pruner needs it. */
  addNoise(weights: Float32Array): void;
  /**
   * Called with each gradient and the weights it was computed at, to update importance scores and learned codebooks.
   */
  learn(weights: Float32Array, gradient: Float32Array): void;
  /** Adds the gradient of the sparsity regularizer, scaled by `factor`. */
  penalize(gradient: Float32Array, weights: Float32Array, factor: number): void;
  /** Lets an activation-based pruner collect layer inputs. Call it before `refresh`. */
  observe(shared: Float32Array, layerInputs: GetLayerInputs): Promise<void>;
  /** Returns whether the masks and codebooks are due for a refresh. */
  isDue(progress: number): boolean;
  /** Recomputes masks and codebooks from the shared weights, so that peers get similar masks without communicating. */
  refresh(shared: Float32Array, progress: number): void;
  /** Late in the schedule, prunes until the file of these weights has its density or size. */
  trim(shared: Float32Array): void;
  /** Returns whether the file of these weights has its density and size. */
  isFinished(shared: Float32Array): boolean;
  /** Writes the pruned and quantized weights to `into`. Pruned entries of `parameters` are not read. */
  compress(parameters: Float32Array, into: Float32Array): void;
  /** Describes `compress` and `trainable` for steps on a device. See `hostOnlyMethod` for the methods that it omits. */
  stepCompression(): StepCompression;
  /** Returns the indices of the unpruned weights. */
  kept(): UnprunedIndices;
  /**
   * Returns the indices that are trained and eligible for top-k: the unpruned weights, or all weights at high density.
   */
  trainable(): UnprunedIndices;
  /** Returns a mask with 0 for each weight that no longer trains in any phase, or null if there are none. */
  trainableMask(): Uint8Array | null;
  /** Returns the tensors to save. They are quantized even if quantization-aware training has not started yet. */
  tensors(parameters: Float32Array): readonly StoredTensor[];
  /** Returns the tensors to save without codebooks. */
  prunedTensors(parameters: Float32Array): readonly StoredTensor[];
}
