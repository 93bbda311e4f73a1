import type { Tensor } from '@tensorflow/tfjs-core';
import type { Attribute, Handle, NodeBackend } from './tensorflow-binding.ts';

/** One call of an operator. Its tensors are numbered in the order of their creation, after the graph's inputs. */
interface Call {
  readonly name: string;
  readonly attributes: readonly Attribute[];
  readonly operands: readonly number[];
  readonly results: readonly number[];
  /** The tensors that no later call reads. */
  readonly frees: number[];
}

/**
 * The operators that a computation has run on native TensorFlow, to run them again on other inputs of the same shapes.
 * That skips all of TensorFlow.js, which takes longer than many of the operators, and frees each tensor after its last use.
 */
export class TensorFlowGraph {
  readonly #backend: NodeBackend;
  readonly #inputs: number;
  /** The tensors that the computation has read, but neither received nor computed. The graph has its own handle of each. */
  readonly #constants = new Map<number, Handle>();
  #calls: Call[] = [];
  #outputs: number[] = [];
  #readsValues = false;

  constructor(backend: NodeBackend, inputs: number) {
    this.#backend = backend;
    this.#inputs = inputs;
  }

  /** False if the computation has read a tensor in JavaScript, and may therefore run other operators on other inputs. */
  get isReplayable(): boolean {
    return !this.#readsValues;
  }

  /** Runs the computation and records it. Call it once, inside `tidy`. */
  record(inputs: readonly Tensor[], compute: (inputs: Tensor[]) => Tensor[]): Tensor[] {
    const backend = this.#backend;
    const { binding } = backend;
    const copyOf = (id: number) => binding.executeOp('Identity', [], [id], 1)[0]!;
    // An input may be a view of a tensor with another ID, which operators could read instead.
    const copies = backend.getInputTensorIds(inputs).map(copyOf);
    const numbers = new Map(copies.map(({ id }, number) => [id, number]));
    let count = copies.length;
    const numberOf = (id: number) => {
      if (!numbers.has(id)) {
        this.#constants.set(count, copyOf(id));
        numbers.set(id, count++);
      }
      return numbers.get(id)!;
    };
    const executeOp: NodeBackend['binding']['executeOp'] = (name, attributes, ids, outputs) => {
      const operands = ids.map(numberOf);
      const handles = binding.executeOp(name, attributes, ids, outputs);
      for (const { id } of handles) numbers.set(id, count++);
      this.#calls.push({ name, attributes, operands, results: handles.map(({ id }) => numberOf(id)), frees: [] });
      return handles;
    };
    const tensorDataSync = (id: number) => {
      this.#readsValues = true;
      return binding.tensorDataSync(id);
    };
    backend.binding = Object.create(binding, {
      executeOp: { value: executeOp },
      tensorDataSync: { value: tensorDataSync },
    });
    try {
      const outputs = compute(copies.map((copy) => backend.createOutputTensor(copy)));
      for (const id of backend.getInputTensorIds(outputs)) {
        const number = numberOf(id);
        const isTaken = number < this.#inputs || this.#constants.has(number) || this.#outputs.includes(number);
        if (isTaken)
          this.#calls.push({ name: 'Identity', attributes: [], operands: [number], results: [count++], frees: [] });
        this.#outputs.push(isTaken ? count - 1 : number);
      }
      this.#prune();
      return outputs;
    } finally {
      backend.binding = binding;
    }
  }

  replay(inputs: readonly Tensor[]): Tensor[] {
    const backend = this.#backend;
    const { binding } = backend;
    const ids = backend.getInputTensorIds(inputs);
    for (const [number, { id }] of this.#constants) ids[number] = id;
    const live = new Map<number, Handle>();
    try {
      for (const { name, attributes, operands, results, frees } of this.#calls) {
        const given = operands.map((number) => live.get(number)?.id ?? ids[number]!);
        for (const [k, handle] of binding.executeOp(name, attributes, given, results.length).entries())
          live.set(results[k]!, handle);
        for (const number of frees) {
          binding.deleteTensor(live.get(number)!.id);
          live.delete(number);
        }
      }
    } catch (error) {
      for (const { id } of live.values()) binding.deleteTensor(id);
      throw error;
    }
    return this.#outputs.map((number) => backend.createOutputTensor(live.get(number)!));
  }

  dispose(): void {
    for (const { id } of this.#constants.values()) this.#backend.binding.deleteTensor(id);
    this.#constants.clear();
  }

  /** Drops the calls on which no output depends, and finds the last use of each tensor. */
  #prune(): void {
    const needed = new Set(this.#outputs);
    const kept: Call[] = [];
    for (const call of this.#calls.reverse()) {
      if (!call.results.some((number) => needed.has(number))) continue;
      for (const number of [...call.results, ...call.operands]) {
        if (!needed.has(number) && number >= this.#inputs && !this.#constants.has(number)) call.frees.push(number);
        needed.add(number);
      }
      kept.push(call);
    }
    this.#calls = kept.reverse();
  }
}
