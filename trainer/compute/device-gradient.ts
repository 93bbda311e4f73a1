import type { Tensor } from '@tensorflow/tfjs-core';
import * as core from '@tensorflow/tfjs-core';
import { isTrainable } from '../../src/config/variable-layout.ts';
import type { Minibatch } from '../data/dataset.ts';
import type { ModelSpec } from '../models/model-spec.ts';
import { withSoftTargets } from '../tasks/soft-targets.ts';
import type { Task } from '../tasks/task.ts';
import { GradientAccumulator } from './backpropagation.ts';
import type { Differentiate } from './compute.ts';
import { forwardPass, inputsOf } from './forward-pass.ts';
import { isNodeBackend } from './tensorflow/tensorflow-binding.ts';
import { TensorFlowGraph } from './tensorflow/tensorflow-graph.ts';

/** The number of batch sizes for which a recorded step is cached. */
const MAX_GRAPHS = 4;

/** Computes gradients without reading anything from the device. */
export class DeviceGradient {
  readonly #spec: ModelSpec;
  readonly #task: Task;
  /** Recorded steps by the sizes of a batch's parts. Null means that a step cannot be replayed, as with dropout. */
  readonly #graphs = new Map<string, TensorFlowGraph | null>();

  constructor(spec: ModelSpec, task: Task) {
    this.#spec = spec;
    this.#task = task;
  }

  /** Like `Differentiate`, for a batch that is given in parts. */
  take(variables: readonly Tensor[], parts: readonly Minibatch[]): ReturnType<Differentiate> {
    const samples = parts.flatMap((part) => [inputsOf(this.#spec, part, 0, part.count), core.tensor1d(part.targets)]);
    return this.#replayOrRecord([...variables, ...samples], parts) as ReturnType<Differentiate>;
  }

  dispose(): void {
    for (const graph of this.#graphs.values()) graph?.dispose();
    this.#graphs.clear();
  }

  #replayOrRecord(tensors: readonly Tensor[], parts: readonly Minibatch[]): Tensor[] {
    const backend = core.backend();
    const key = parts.map(({ count }) => count).join();
    const known = this.#graphs.get(key);
    if (known === null || parts[0]!.taught !== undefined || !isNodeBackend(backend))
      return this.#accumulate(tensors, parts);
    if (known !== undefined) return known.replay(tensors);
    if (this.#graphs.size >= MAX_GRAPHS) this.dispose();
    const graph = new TensorFlowGraph(backend, tensors.length);
    let isRandom = false;
    const onRandom = () => {
      isRandom = true;
    };
    try {
      const results = graph.record(tensors, (copies) => this.#accumulate(copies, parts, onRandom));
      this.#graphs.set(key, graph.isReplayable && !isRandom ? graph : null);
      return results;
    } finally {
      if (!this.#graphs.get(key)) graph.dispose();
    }
  }

  /** @param tensors The variables, followed by the inputs and the targets of each part. */
  #accumulate(tensors: readonly Tensor[], parts: readonly Minibatch[], onRandom = () => {}): Tensor[] {
    const slots = this.#spec.layout.tensors;
    const variables = tensors.slice(0, slots.length);
    const accumulator = new GradientAccumulator(variables.filter((_, place) => isTrainable(slots[place]!)));
    const samples = parts.reduce((sum, { count }) => sum + count, 0);
    const losses = parts.map((part, k) => {
      const [inputs, targets] = tensors.slice(slots.length + 2 * k) as [Tensor, core.Tensor1D];
      const seed = () => {
        onRandom();
        return part.seed ?? 0;
      };
      const lossOf = () => {
        const outputs = forwardPass(this.#spec, inputs, variables, { mode: 'train', seed });
        return withSoftTargets(this.#task, part).lossOn(core, outputs, targets);
      };
      const weight = part.count / samples;
      const loss = accumulator.backward(lossOf, weight);
      return weight === 1 ? loss : core.mul(loss, weight);
    });
    return [losses.reduce((sum, loss) => core.add(sum, loss)), ...accumulator.gradients];
  }
}
