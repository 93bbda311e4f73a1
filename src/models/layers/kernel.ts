import * as z from 'zod';
import { type VariableSpec, zeros } from '../layout.ts';
import { activationSchema } from './activation.ts';
import { entriesOf } from './layer.ts';

// What would act on parameters or loss beside the run's own rules: refused, rather than left out in silence.
const absent = z.null('is not supported: weight decay and bounds belong to the run, not to a layer').optional();

/** Of a layer that learns: whether it does, and how far apart its weights begin. Both are left out where they are as usual. */
export const learningSettings = {
  trainable: z
    .boolean()
    .optional()
    .transform((trains) => (trains === false ? false : undefined)),
  /** Standard deviation of the kernel's start values; left out, it follows from the kernel's inputs. */
  deviation: z.number().positive().max(10).optional(),
};

/** Settings of every layer with a kernel. */
export const kernelSettings = {
  activation: activationSchema.default('linear'),
  use_bias: z.boolean().default(true),
  kernel_regularizer: absent,
  bias_regularizer: absent,
  activity_regularizer: absent,
  kernel_constraint: absent,
  bias_constraint: absent,
  ...learningSettings,
};

interface KernelSettings {
  readonly activation?: unknown;
  readonly use_bias: boolean;
  readonly trainable?: false | undefined;
  readonly deviation?: number | undefined;
}

/** Those of the settings above that are kept, without what is as usual. */
export function keptSettings({ activation, use_bias, trainable, deviation }: KernelSettings): Record<string, unknown> {
  return {
    activation,
    use_bias,
    ...(trainable === false && { trainable }),
    ...(deviation !== undefined && { deviation }),
  };
}

/**
 * A kernel and, where it is used, a bias of its last dimension. Kernels begin normal with variance gain / fan-in; a convolution's
 * fan-in is that of its window.
 *
 * @param gain 2 makes up for the half that a ReLU behind the layer takes away (He et al., ICCV 2015, section 2.2); 1 is for what nothing
 *   non-linear follows (LeCun et al., "Efficient BackProp", 1998, section 4.6)
 */
export function kernelVariables(shape: readonly number[], gain: number, settings: KernelSettings): VariableSpec[] {
  const outputs = shape.at(-1)!;
  const fanIn = entriesOf(shape) / outputs;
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
