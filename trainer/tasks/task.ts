import type * as core from '@tensorflow/tfjs-core';
import type { MetricName, Scores } from '../../src/config/metrics.ts';

export type TaskName = 'classification' | 'labels' | 'next-token' | 'regression';

/**
 * A training objective: a loss function and its metrics. Tasks are registered in tasks.ts. Each sample has one or more
 * targets, and the flat `outputs` array has the same number of values for each target.
 */
export interface Task {
  readonly name: TaskName;
  /** The metrics that the task reports. The first is the default. */
  readonly metrics: readonly [MetricName, ...MetricName[]];
  /** Returns the mean loss over the targets. If `gradient` is given, overwrites it with d(mean loss)/d(outputs). */
  loss(outputs: Float32Array, targets: Float32Array, gradient?: Float32Array): number;
  /** Computes the same loss on a device, with differentiable TensorFlow.js operations. */
  lossOn(tensorflow: typeof core, outputs: core.Tensor, targets: core.Tensor1D): core.Tensor;
  /** Returns each metric summed over the targets, so that batches can be added up before taking the mean. */
  scores(outputs: Float32Array, targets: Float32Array): Scores;
  /** Returns the loss of each target on a device, followed by 1 for each that is predicted correctly and 0 for the others. */
  scoresOn?(tensorflow: typeof core, outputs: core.Tensor, targets: core.Tensor1D): core.Tensor;
  /** Checks the targets against the number of model outputs. Returns the mismatch, or null if they are compatible. */
  checkTargets(targets: Float32Array, outputs: number): TargetMismatch | null;
}

export interface TargetMismatch {
  readonly problem: string;
  readonly hint: string;
}

/** The optional settings of a task. */
export interface TaskSettings {
  /** The fraction of each target's probability that is spread evenly over all classes. */
  readonly labelSmoothing?: number | undefined;
  /** The loss weight of each class. Defaults to 1 for every class. */
  readonly classWeights?: readonly number[] | undefined;
  /** For each target column, the factor that converts normalized values to the original units. Defaults to 1. */
  readonly scale?: readonly number[] | undefined;
}

/** A task factory and the settings that it accepts. */
export interface TaskKind {
  readonly settings: readonly (keyof TaskSettings)[];
  create(settings: TaskSettings): Task;
}
