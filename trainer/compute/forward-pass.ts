import * as core from '@tensorflow/tfjs-core';
import { mixedBits } from '../../src/support/random.ts';
import type { BatchInputs } from '../data/dataset.ts';
import type { LayerCall, Mode } from '../models/layers/layer.ts';
import type { ModelSpec } from '../models/model-spec.ts';

export interface ForwardOptions {
  readonly mode: Mode;
  /** Returns the minibatch's random seed. Only random layers such as dropout call it. */
  readonly seed: () => number;
  /** In `measure` mode, receives the value of each statistic with its layout index. */
  readonly measured?: (tensor: number, value: core.Tensor) => void;
  /** A hook that receives each node's index and input tensors. */
  readonly onInputs?: (index: number, given: readonly core.Tensor[]) => void;
  /** The operations that layers compute with. Defaults to those of TensorFlow.js. */
  readonly operations?: LayerCall['core'];
}

/**
 * Runs the forward pass of a model on a minibatch. Call it inside `tidy`.
 *
 * @param variables One for each tensor of the model's layout.
 */
export function forwardPass(
  { nodes }: ModelSpec,
  inputs: core.Tensor,
  variables: readonly core.Tensor[],
  { mode, seed, measured, onInputs, operations = core }: ForwardOptions,
): core.Tensor {
  const outputs: core.Tensor[] = [];
  const lastUse = new Int32Array(nodes.length);
  for (const [index, node] of nodes.entries()) for (const at of node.inputs) if (at !== -1) lastUse[at] = index;
  for (const [index, node] of nodes.entries()) {
    const call: LayerCall = {
      core: operations,
      config: node.config,
      variables: node.variables.map((at) => variables[at]!),
      mode,
      get seed() {
        return mixedBits(seed(), index);
      },
      needsInputGradient: node.needsInputGradient,
      measured: (variable, value) => measured?.(node.variables[variable]!, value),
    };
    const given = node.inputs.map((at) => (at === -1 ? inputs : outputs[at]!));
    onInputs?.(index, given);
    if (mode === 'train') {
      outputs.push(node.layer.call(given, call));
      continue;
    }
    // No backward pass follows, so free intermediate tensors early. A layer that returns its input needs a clone.
    const output = core.tidy(() => node.layer.call(given, call));
    outputs.push(given.includes(output) ? core.clone(output) : output);
    for (const at of node.inputs) if (at !== -1 && lastUse[at] === index) outputs[at]!.dispose();
  }
  return outputs.at(-1)!;
}

/** Creates a tensor for each variable. They cannot be reused, because `wasm` caches packed operands per tensor. */
export function variablesOf({ layout }: ModelSpec, parameters: Float32Array): core.Tensor[] {
  return layout.tensors.map(({ offset, size, shape }) =>
    core.tensor(parameters.subarray(offset, offset + size), [...shape]),
  );
}

/** Returns the samples in `[from, to)` as a tensor. */
export function inputsOf(
  { inputShape }: ModelSpec,
  { count, inputs }: BatchInputs,
  from: number,
  to: number,
): core.Tensor {
  const entries = inputs.length / count;
  return core.tensor(inputs.subarray(from * entries, to * entries), [to - from, ...inputShape]);
}
