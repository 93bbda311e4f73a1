import type * as core from '@tensorflow/tfjs-core';
import type { Tensor, Tensor1D, Tensor2D } from '@tensorflow/tfjs-core';
import type { Layout, TensorSlot } from '../../src/variable-layout.ts';
import { DEFAULT_BETA2, EPSILON } from './adamw.ts';
import { orthogonalize, stepLength } from './muon.ts';
import { decays, type OptimizerSettings } from './optimizer.ts';

type Core = typeof core;

/** The equivalent of `StepInput` for tensors on a device. */
export interface DeviceStepInput {
  readonly gradient: Tensor;
  readonly clip: Tensor;
  readonly weights: Tensor;
  readonly rate: number;
  /** The same vectors as `Optimizer.state`, in the same order. */
  readonly state: readonly Tensor[];
}

/** An optimizer built from TensorFlow.js operations, whose state stays on the device. Call `step` inside `tidy`. */
export interface DeviceOptimizer {
  /** Returns the step to subtract from the weights, followed by the new state. */
  step(core: Core, input: DeviceStepInput): [step: Tensor, ...state: Tensor[]];
  /** Whether to clear the momentum of entries sent in a sparse update. See `Optimizer.published`. */
  readonly masksMomentum: boolean;
}

export type CreateDeviceOptimizer = (layout: Layout, settings: OptimizerSettings) => DeviceOptimizer;

/** SGD with classical or Nesterov momentum. */
export function deviceSgd(isNesterov: boolean): CreateDeviceOptimizer {
  return (layout, { momentum, weightDecay = 0 }) => {
    const decaying = constantOf(layout, ({ role }) => (decays(role) ? weightDecay : 0));
    return {
      masksMomentum: true,
      step({ add, mul, ...core }, { gradient, clip, weights, rate, state: [velocity] }) {
        const clipped = mul(gradient, clip);
        const decayed = weightDecay === 0 ? clipped : add(clipped, mul(weights, decaying(core)));
        const change = mul(decayed, rate);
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
    const squared = constantOf(layout, (slot) => (usesMuon(slot) ? 0 : 1));
    const decaying = constantOf(layout, ({ role }) => (decays(role) ? weightDecay : 0));
    return {
      masksMomentum: false,
      step(core, { gradient, clip, weights, rate, state }) {
        const { add, concat, div, mul, pow, sqrt, square, sub } = core;
        const [mean, squares, steps] = state as [Tensor, Tensor, Tensor];
        const fresh = mul(mul(gradient, clip), 1 - momentum);
        const next = {
          mean: add(mul(mean, momentum), fresh),
          squares: add(mul(squares, beta2), mul(mul(square(mul(gradient, clip)), squared(core)), 1 - beta2)),
          steps: add(steps, 1),
        };
        // Bias correction for the two moving averages.
        const meanCorrection = sub(1, pow(momentum, next.steps));
        const squaresCorrection = sub(1, pow(beta2, next.steps));
        const length = add(div(sqrt(next.squares), sqrt(squaresCorrection)), EPSILON);
        const step = div(next.mean, mul(length, meanCorrection));
        const ahead = isMuon ? add(mul(next.mean, momentum), fresh) : null;
        const parts = layout.tensors.map((slot) =>
          usesMuon(slot) ? muonDirection(core, ahead!, slot) : core.slice(step, slot.offset, slot.size),
        );
        const whole = isMuon ? concat(parts) : step;
        return [mul(add(whole, mul(weights, decaying(core))), rate), next.mean, next.squares, next.steps];
      },
    };
  };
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

/** Returns a getter for a flat vector filled with one value per tensor. It is uploaded once and kept on the device. */
function constantOf(
  layout: Layout,
  numberOf: (slot: TensorSlot) => number,
): (core: Pick<Core, 'keep' | 'tensor1d'>) => Tensor1D {
  let constant: Tensor1D | null = null;
  return ({ keep, tensor1d }) => {
    if (constant !== null) return constant;
    const values = new Float32Array(layout.size);
    for (const slot of layout.tensors) values.fill(numberOf(slot), slot.offset, slot.offset + slot.size);
    constant = keep(tensor1d(values));
    return constant;
  };
}
