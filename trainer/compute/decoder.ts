import * as core from '@tensorflow/tfjs-core';
import type { BackendName } from '../../src/config/backends.ts';
import { type Decoding, decodingOf } from '../models/layers/decoding.ts';
import type { KeyValueCache, Layer } from '../models/layers/layer.ts';
import type { ModelNode, ModelSpec } from '../models/model-spec.ts';
import { onBackend } from './backends.ts';
import { forwardPass, variablesOf } from './forward-pass.ts';
import { Recording } from './recorded-step.ts';
import { type WasmBackend, written } from './wasm/wasm-backend.ts';

/** How a decoder runs one layer. */
interface Stage {
  /** Null if the layer needs the whole window. */
  readonly decoding: Decoding | null;
  /** Whether later layers need its output only at the last token. */
  readonly isLastOnly: boolean;
  readonly cache: KeyValueCache;
}

/**
 * Predicts next tokens with a language model whose weights stay on the backend.
 *
 * If all layers can decode, their keys and values are cached, and only the tokens that differ from the previous window
 * are computed. Otherwise each call computes the window padded with zeros, as in training.
 */
export class Decoder implements Disposable {
  readonly #backend: BackendName;
  readonly #spec: ModelSpec;
  readonly #context: number;
  readonly #variables: readonly core.Tensor[];
  readonly #stages: readonly Stage[];
  readonly #isCached: boolean;
  /** Recorded passes by their number of tokens. */
  readonly #recordings = new Map<number, Recording>();
  /** The tokens that the caches hold. */
  #window: readonly number[] = [];

  /** @param backend Must have started. */
  static open(backend: BackendName, spec: ModelSpec, parameters: Float32Array): Promise<Decoder> {
    return onBackend(backend, () => new Decoder(backend, spec, variablesOf(spec, parameters)));
  }

  private constructor(backend: BackendName, spec: ModelSpec, variables: readonly core.Tensor[]) {
    this.#backend = backend;
    this.#spec = spec;
    this.#context = spec.inputShape[0]!;
    this.#variables = variables;
    const decodings = spec.nodes.map(({ layer, config, inputShapes }) => decodingOf(layer, config, inputShapes[0]!));
    this.#isCached = !decodings.includes(null);
    this.#stages = stagesOf(
      spec,
      this.#isCached ? decodings : decodings.map((each) => (each?.looksBack ? null : each)),
    );
  }

  /** Returns the logits of the token that follows `tokens`, of which there must be at least one. */
  async nextLogits(tokens: readonly number[]): Promise<Float32Array> {
    const window = tokens.slice(-this.#context);
    const start = this.#isCached ? Math.min(commonPrefix(window, this.#window), window.length - 1) : 0;
    const inputs = new Float32Array(this.#isCached ? window.length - start : this.#context);
    inputs.set(window.slice(start));
    // A pass that fails leaves the caches in an unknown state.
    this.#window = [];
    const logits = await onBackend(this.#backend, () => this.#logits(inputs, start, window.length - start - 1));
    this.#window = window;
    return logits;
  }

  [Symbol.dispose](): void {
    for (const recording of this.#recordings.values()) recording.dispose();
    for (const { cache } of this.#stages) cache.rows?.dispose();
    core.dispose([...this.#variables]);
  }

  /**
   * @param start The position of the first input.
   * @param last The index of the input whose logits are needed.
   */
  async #logits(inputs: Float32Array, start: number, last: number): Promise<Float32Array> {
    const count = inputs.length;
    const indices = Int32Array.from(inputs, (_, index) => start + index);
    const recorded = this.#recordings.get(count);
    if (recorded) return replay(recorded, inputs, indices);
    const recording = this.#recordingFor(count);
    const logits = core.tidy(() => {
      const [tokens, positions] = [core.tensor(inputs, [1, count]), core.tensor1d(indices, 'int32')];
      const pass = () => this.#pass(tokens, positions, start, last);
      if (recording === null) return pass();
      const result = recording.during([tokens, positions], pass);
      recording.results([result]);
      this.#recordings.set(count, recording);
      return result;
    });
    try {
      return await logits.data<'float32'>();
    } finally {
      logits.dispose();
    }
  }

  /** Two passes recur, and are recorded where that is possible: that of one token, and that of a full window. */
  #recordingFor(count: number): Recording | null {
    const on = core.backend() as unknown as Partial<WasmBackend>;
    const recurs = this.#isCached && (count === 1 || count === this.#context);
    return recurs && on.typedArrayFromHeap ? new Recording(on as WasmBackend) : null;
  }

  #pass(tokens: core.Tensor, positions: core.Tensor, start: number, last: number): core.Tensor {
    // A tensor with one position is either the last token's already, or broadcast.
    const lastOf = (x: core.Tensor) => (x.shape[1] === 1 ? x : core.slice(x, [0, last], [1, 1]));
    const lastPosition = tokens.size === 1 ? positions : core.slice(positions, last, 1);
    const nodes = this.#spec.nodes.map((node, index): ModelNode => {
      const { decoding, isLastOnly, cache } = this.#stages[index]!;
      if (decoding === null) return node;
      const isTrimmed = isLastOnly && !decoding.looksBack;
      const step = {
        positions: isTrimmed ? lastPosition : positions,
        start,
        context: this.#context,
        isLastOnly,
        cache,
      };
      const call: Layer['call'] = (inputs, given) =>
        decoding.call(isTrimmed ? inputs.map(lastOf) : inputs, given, step);
      return { ...node, layer: { ...node.layer, call } };
    });
    return lastOf(forwardPass({ ...this.#spec, nodes }, tokens, this.#variables, { mode: 'infer', seed: () => 0 }));
  }
}

function stagesOf({ nodes }: ModelSpec, decodings: readonly (Decoding | null)[]): Stage[] {
  const neededInFull = new Set<number>();
  for (let index = nodes.length - 1; index >= 0; index--) {
    const decoding = decodings[index];
    if (decoding && !decoding.looksBack && !neededInFull.has(index)) continue;
    for (const input of nodes[index]!.inputs) neededInFull.add(input);
  }
  return decodings.map((decoding, index) => ({
    decoding,
    isLastOnly: !neededInFull.has(index),
    cache: { rows: null },
  }));
}

function replay(recording: Recording, tokens: Float32Array, positions: Int32Array): Float32Array {
  const on = core.backend() as unknown as WasmBackend;
  return recording.replayForward([written(tokens, [1, tokens.length], on), written(positions, [positions.length], on)]);
}

function commonPrefix(one: readonly number[], other: readonly number[]): number {
  const differing = one.findIndex((token, index) => token !== other[index]);
  return differing === -1 ? one.length : differing;
}
