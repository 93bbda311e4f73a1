import type { Tensor } from '@tensorflow/tfjs-core';
import type { LayerCall } from './layer.ts';

/**
 * Operations that a backend may provide as one kernel. Unfused, each takes about a dozen operations in the forward
 * pass, and as many in the backward pass.
 */
export type FusedOperation =
  | 'Attend'
  | 'Gate'
  | 'Activate'
  | 'Rectify'
  | 'NormalizeRows'
  | 'NormalizeColumns'
  | 'NormalizeGroups'
  | 'GlobalAverage'
  | 'GlobalMaximum'
  | 'AddBias'
  | 'BatchNorm'
  | 'Embed'
  | 'CrossEntropy';

/** The functions of the operation `Activate`. `clipped` and `leaky` are ReLUs, with a maximum or a slope as their parameter. */
export type FusedActivation = 'clipped' | 'leaky' | 'selu' | 'sigmoid' | 'tanh' | 'softplus' | 'mish' | 'gelu';

export function hasFused(core: LayerCall['core'], operation: FusedOperation): boolean {
  return core.getKernel(operation, core.getBackend()) !== undefined;
}

export function gradientKernelOf(operation: FusedOperation): string {
  return `${operation}Gradient`;
}

/**
 * Runs a fused operation that is differentiable in all its inputs. Returns null if the backend has no kernel for it, in
 * which case the layer composes it from basic operations. A kernel may return further outputs, which its gradient
 * gets as `saved0`, `saved1` and so on.
 */
export function fused(
  core: LayerCall['core'],
  operation: FusedOperation,
  inputs: Readonly<Record<string, Tensor | undefined>>,
  settings: Readonly<Record<string, number | boolean | string>>,
): Tensor | null {
  if (!hasFused(core, operation)) return null;
  const names = Object.keys(inputs).filter((name) => inputs[name] !== undefined);
  const named = (tensors: readonly Tensor[]) =>
    Object.fromEntries(tensors.map((tensor, i) => [names[i] ?? `saved${i - names.length}`, tensor]));
  const run = core.customGrad((...given) => {
    const save = given.pop() as unknown as (kept: Tensor[]) => void;
    const tensors = given as Tensor[];
    const [value, ...further] = [
      core.engine().runKernel(operation, named(tensors), settings) as Tensor | Tensor[],
    ].flat();
    save([...tensors, ...further]);
    const gradFunc = (dy: Tensor, saved: Tensor[]) =>
      core.engine().runKernel(gradientKernelOf(operation), { ...named(saved), dy }, settings) as Tensor | Tensor[];
    return { value: value!, gradFunc };
  });
  return run(...names.map((name) => inputs[name]!));
}
