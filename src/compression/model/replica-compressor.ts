import type { Kept } from '../../compute/vectors.ts';
import type { Passing } from '../pruners/pruner.ts';
import type { ShippedTensor } from './coded-tensor.ts';

/** How small a peer keeps its own replica. */
export interface ReplicaBudget {
  /** That the file may take: density is then found while the network trains. Left out, it is as given. */
  readonly bytes?: number | undefined;
  /** What the network may lose when its file is made small in the end. Left out, its tensors are as they have been trained. */
  readonly loss?: number | undefined;
  /** What is shipped in the place of this replica, once it has learned from it. With a `loss`, its size is searched for. */
  readonly student?: Student | undefined;
  /** Share of all kernels' entries that is left in the end; 1 prunes nothing. */
  readonly density: number;
  /** Different values in a kernel; null leaves all as they are. */
  readonly levels: number | null;
  /** Of `pruners`, `quantizers`, `regularizers` and `tensorCoders`; left out, the usual ones. */
  readonly pruner?: string | undefined;
  readonly quantizer?: string | undefined;
  readonly regularizer?: string | undefined;
  readonly coder?: string | undefined;
}

/** A small replica that learns from a whole one, in so many steps. */
export interface Student {
  readonly budget: ReplicaBudget;
  readonly steps: number;
}

/**
 * How a peer keeps its own replica small: pruning masks and codebooks, private to the peer. Parameters are the flat
 * vector of a layout, in float32; `progress` is the share of the run's samples that the swarm has seen, in [0, 1].
 */
export interface ReplicaCompressor {
  /** Writes the codes of tensors; left out, whichever makes them shortest. */
  readonly coder?: string | undefined;
  /** See `ReplicaBudget`. */
  readonly loss?: number | undefined;
  readonly student?: Student | undefined;
  /** Changes the weights that a gradient is taken at, where a pruner learns by that. */
  disturb(weights: Float32Array): void;
  /** Told every gradient, and the weights that it was taken at: pruners may judge by them. */
  learn(weights: Float32Array, gradient: Float32Array): void;
  /** Adds to a gradient what pulls kernels to zero, by `factor`. */
  penalize(gradient: Float32Array, weights: Float32Array, factor: number): void;
  /** Shows the network to a pruner that judges by what passes through it, before masks are made anew. */
  observe(shared: Float32Array, passing: Passing): Promise<void>;
  /** Whether masks or codebooks are old by now. */
  isDue(progress: number): boolean;
  /** Makes them anew from the shared sum, which all peers have alike: so do their masks nearly agree, without a word. */
  renew(shared: Float32Array, progress: number): void;
  /** Writes the compressed replica's values over `into` (same length as `parameters`, of which those pruned are not read). */
  compress(parameters: Float32Array, into: Float32Array): void;
  /** What is not pruned. */
  kept(): Kept;
  /** What learns, and competes for the wire: what is kept or, where that is much, everything. */
  learning(): Kept;
  /** The same, one byte per parameter, 0 where it does not learn; null where everything does. */
  learningMask(): Uint8Array | null;
  /** What would be shipped of the parameters, as a container holds it: few values, also before it is trained with them. */
  tensors(parameters: Float32Array): readonly ShippedTensor[];
}
