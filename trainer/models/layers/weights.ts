import * as z from 'zod';
import { type VariableSpec, zeros } from '../../../src/config/variable-layout.ts';
import { activationSchema } from './activation.ts';
import { elementCount } from './layer.ts';

/** Settings of every layer with trainable weights. Both parse to undefined if they have their default value. */
export const learningSettings = {
  trainable: z
    .boolean()
    .optional()
    .transform((trains) => (trains === false ? false : undefined)),
  /** Standard deviation of the initial weights. By default it is derived from the fan-in. */
  deviation: z.number().positive().max(10).optional(),
};

/** Settings of dense and convolution layers. */
export const weightSettings = {
  activation: activationSchema.default('linear'),
  use_bias: z.boolean().default(true),
  ...learningSettings,
};

interface LearningSettings {
  readonly trainable?: false | undefined;
  readonly deviation?: number | undefined;
}

interface KernelSettings extends LearningSettings {
  readonly activation?: unknown;
  readonly use_bias: boolean;
}

/** Returns the settings to store in the canonical topology. Optional ones are omitted if they have their default. */
export function storedLearning({ trainable, deviation }: LearningSettings): Record<string, unknown> {
  return { ...(trainable === false && { trainable }), ...(deviation !== undefined && { deviation }) };
}

export function storedSettings(settings: KernelSettings): Record<string, unknown> {
  return { activation: settings.activation, use_bias: settings.use_bias, ...storedLearning(settings) };
}

/**
 * Returns the specs of a weight tensor and its optional bias. Weights are initialized from a normal distribution with
 * variance `gain / fanIn`. A convolution's fan-in is its kernel size times its input channels.
 *
 * @param gain Use 2 before a ReLU (He et al., ICCV 2015, section 2.2), and 1 if no nonlinearity follows (LeCun et al.,
 * "Efficient BackProp", 1998, section 4.6).
 */
export function weightVariables(shape: readonly number[], gain: number, settings: KernelSettings): VariableSpec[] {
  const outputs = shape.at(-1)!;
  const fanIn = elementCount(shape) / outputs;
  const initializer = { mean: 0, deviation: settings.deviation ?? Math.sqrt(gain / fanIn) };
  const kernel: VariableSpec = { name: 'kernel', shape, role: 'kernel', initializer };
  const variables = settings.use_bias ? [kernel, biasOf(outputs)] : [kernel];
  return frozenIf(settings.trainable === false, variables);
}

export function biasOf(size: number): VariableSpec {
  return { name: 'bias', shape: [size], role: 'bias', initializer: zeros };
}

export function frozenIf(frozen: boolean, variables: readonly VariableSpec[]): VariableSpec[] {
  return variables.map((variable) => (frozen ? { ...variable, frozen } : variable));
}
