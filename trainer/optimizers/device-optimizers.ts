import type * as core from '@tensorflow/tfjs-core';
import type { Tensor, Tensor1D, Tensor2D } from '@tensorflow/tfjs-core';
import type { Layout, TensorSlot } from '../../src/config/variable-layout.ts';
import { DEFAULT_BETA2, EPSILON } from './adamw.ts';
import { orthogonalize, stepLength } from './muon.ts';
import { decays, type OptimizerSettings } from './optimizer.ts';

type Core = typeof core;

/** The equivalent of `StepInput` for tensors on a device. */
export interface DeviceStepInput {
  readonly gradient: Tensor;
  readonly clip: Tensor;
  readonly weights: Tensor;
  readonly rate: Tensor;
  /** The same vectors as `Optimizer.state`, in the same order. */
  readonly state: readonly Tensor[];
}

/** An optimizer built from TensorFlow.js operations, whose state stays on the device. Call `step` inside `tidy`. */
export interface DeviceOptimizer {
  /** Returns the step to subtract from the weights, followed by the new state. */
  step(core: Core, input: DeviceStepInput): [step: Tensor, ...state: Tensor[]];
}

export type CreateDeviceOptimizer = (layout: Layout, settings: OptimizerSettings) => DeviceOptimizer;

/** SGD with classical or Nesterov momentum. */
export function deviceSgd(isNesterov: boolean): CreateDeviceOptimizer {
  return (layout, { momentum, weightDecay = 0 }) => {
    const decaying = constantOf(layout, ({ role }) => (decays(role) ? weightDecay : 0));
    return {
      step({ add, mul, ...core }, { gradient, clip, weights, rate, state: [velocity] }) {
        const plain = mul(gradient, mul(clip, rate));
        const change = weightDecay === 0 ? plain : add(plain, mul(weights, mul(decaying(core), rate)));
        const next = add(mul(velocity!, momentum), change);
        return isNesterov ? [add(mul(next, momentum), change), next] : [core.clone(next), next];
      },
    };
  };
}

/** AdamW, or Muon if `isMuon` is set. The two differ only in how they update weight matrices. */
export function deviceAdam(isMuon: boolean): CreateDeviceOptimizer {
  return (layout, { momentum, beta2 = DEFAULT_BETA2, weightDecay = 0 }) => {
    const usesMuon = ({ role }: Pick<TensorSlot, 'role'>) => isMuon && role === 'kernel';
    const hasMuon = layout.tensors.some(usesMuon);
    const squared = constantOf(layout, (slot) => (usesMuon(slot) ? 0 : 1));
    const decaying = constantOf(layout, ({ role }) => (decays(role) ? weightDecay : 0));
    return {
      step(core, { gradient, clip, weights, rate, state }) {
        const { add, concat, div, mul, pow, reshape, slice, sqrt, sub } = core;
        const [mean, squares, steps] = [state[0]!, state[1]!, add(state[2]!, 1)];
        const [clipped, decay] = [mul(gradient, clip), mul(weights, mul(decaying(core), rate))];
        // Bias correction for the two moving averages.
        const count = reshape(steps, []);
        const root = sqrt(sub(1, pow(beta2, count)));
        const numbers = { rate: div(mul(rate, root), sub(1, pow(momentum, count))), epsilon: mul(root, EPSILON) };
        const [step, nextMean, nextSquares] = adamUpdate(
          core,
          { decay, mean, squares, gradient: clipped, ...numbers },
          { beta1: momentum, beta2 },
        );
        if (!hasMuon) return [step, nextMean, nextSquares, steps];
        const ahead = add(mul(nextMean, momentum), mul(clipped, 1 - momentum));
        const parts = layout.tensors.map((slot) =>
          usesMuon(slot)
            ? add(mul(muonDirection(core, ahead, slot), rate), slice(decay, slot.offset, slot.size))
            : slice(step, slot.offset, slot.size),
        );
        return [concat(parts), nextMean, mul(nextSquares, squared(core)), steps];
      },
    };
  };
}

/** Returns `decay + rate * mean / (sqrt(squares) + epsilon)` for the new moments, followed by those. */
function adamUpdate(
  core: Core,
  inputs: Record<'decay' | 'mean' | 'squares' | 'gradient' | 'rate' | 'epsilon', Tensor>,
  betas: Record<'beta1' | 'beta2', number>,
): [Tensor, Tensor, Tensor] {
  if (core.getKernel('AdamUpdate', core.getBackend())) return core.engine().runKernel('AdamUpdate', inputs, betas);
  const { add, div, mul, sqrt, square } = core;
  const { decay, gradient, rate, epsilon } = inputs;
  const mean = add(mul(inputs.mean, betas.beta1), mul(gradient, 1 - betas.beta1));
  const squares = add(mul(inputs.squares, betas.beta2), mul(square(gradient), 1 - betas.beta2));
  return [add(decay, div(mul(mean, rate), add(sqrt(squares), epsilon))), mean, squares];
}

/** Returns the Muon direction for one tensor. Fused matrices, such as QKV, are orthogonalized separately. */
function muonDirection(core: Core, whole: Tensor, { offset, shape, size, kernels = 1 }: TensorSlot): Tensor {
  const width = shape.at(-1)!;
  const rows = size / width;
  const columns = width / kernels;
  const matrix = core.reshape(core.slice(whole, offset, size), [rows, width]);
  const directions = core.split(matrix, kernels, 1).map((each) => orthogonalize(core, each as Tensor2D));
  return core.reshape(core.mul(core.concat(directions, 1), stepLength(rows, columns)), [size]);
}

/** Returns a getter for a vector with one value per tensor, which is uploaded once. If all are equal, it gets that number. */
export function constantOf(
  layout: Layout,
  numberOf: (slot: TensorSlot) => number,
): (core: Pick<Core, 'keep' | 'tensor1d'>) => Tensor1D | number {
  const numbers = new Set(layout.tensors.map(numberOf));
  if (numbers.size === 1) return () => [...numbers][0]!;
  let constant: Tensor1D | null = null;
  return ({ keep, tensor1d }) => {
    if (constant !== null) return constant;
    const values = new Float32Array(layout.size);
    for (const slot of layout.tensors) values.fill(numberOf(slot), slot.offset, slot.offset + slot.size);
    constant = keep(tensor1d(values));
    return constant;
  };
}
