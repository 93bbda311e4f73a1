import * as core from '@tensorflow/tfjs-core';
import type { Minibatch } from '../data/dataset.ts';
import type { LayerCall, Mode } from '../models/layers/layer.ts';
import type { ModelSpec } from '../models/model-spec.ts';
import { mixedBits } from '../support/random.ts';

export interface NetworkRun {
  readonly mode: Mode;
  /** Of the minibatch, for what is drawn by chance: asked for by layers that do. */
  readonly seed: () => number;
  /** In the mode `measure`: takes down the value of a statistic, by its place in the layout. */
  readonly measured?: (tensor: number, value: core.Tensor) => void;
  /** Sees what each node is given, by its place. */
  readonly passing?: (place: number, given: readonly core.Tensor[]) => void;
}

/**
 * The outputs of a network for a minibatch, layer after layer. To be called in a `tidy`.
 *
 * @param variables one for each tensor of the model's layout
 */
export function runNetwork(
  { nodes }: ModelSpec,
  inputs: core.Tensor,
  variables: readonly core.Tensor[],
  { mode, seed, measured, passing }: NetworkRun,
): core.Tensor {
  const outputs: core.Tensor[] = [];
  const lastTaken = new Map(nodes.flatMap((node, place) => node.inputs.map((at) => [at, place] as const)));
  for (const [place, node] of nodes.entries()) {
    const call: LayerCall = {
      core,
      config: node.config,
      variables: node.variables.map((at) => variables[at]!),
      mode,
      get seed() {
        return mixedBits(seed(), place);
      },
      learnsBefore: node.learnsBefore,
      measured: (variable, value) => measured?.(node.variables[variable]!, value),
    };
    const given = node.inputs.map((at) => (at === -1 ? inputs : outputs[at]!));
    passing?.(place, given);
    if (mode === 'train') {
      outputs.push(node.layer.call(given, call));
      continue;
    }
    // No gradient will ask for what lies between: deep networks would fill the memory with it. A layer may give what it was given.
    outputs.push(core.tidy(() => core.clone(node.layer.call(given, call))));
    for (const at of new Set(node.inputs)) if (at !== -1 && lastTaken.get(at) === place) outputs[at]!.dispose();
  }
  return outputs.at(-1)!;
}

/** New tensors each time: the `wasm` backend keeps a packed form of a right operand for as long as the tensor lives. */
export function variablesOf({ layout }: ModelSpec, parameters: Float32Array): core.Tensor[] {
  return layout.tensors.map(({ offset, size, shape }) =>
    core.tensor(parameters.subarray(offset, offset + size), [...shape]),
  );
}

/** Some of the samples. */
export function inputsOf(
  { inputShape }: ModelSpec,
  { count, inputs }: Pick<Minibatch, 'count' | 'inputs'>,
  from: number,
  to: number,
): core.Tensor {
  const entries = inputs.length / count;
  return core.tensor(inputs.subarray(from * entries, to * entries), [to - from, ...inputShape]);
}
