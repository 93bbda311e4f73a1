/** Builds a strategy from its public definition. */

import { denseFp32Codec, denseInt32Codec } from '../../src/codecs/dense.ts';
import { tensorValuesCodec } from '../../src/codecs/tensor-values.ts';
import { peerRandom, type SwarmConfig } from '../../src/config/swarm-config.ts';
import { tensorContext, withState } from '../../src/methods/contexts.ts';
import type { SparseUpdate, StrategyContext, StrategyDefinition } from '../../src/methods/definitions.ts';
import { MethodStates } from '../../src/methods/method-states.ts';
import { addInUnits, type Range } from '../../src/sum/delta.ts';
import { fixedPointUnit, fixedPointValues } from '../../src/sum/fixed-point.ts';
import { type Placed, tensorSlices } from '../../src/sum/tensor-layout.ts';
import { type Random, seededRandom } from '../../src/support/random.ts';
import type { CodedDelta } from '../accumulator/update-frames.ts';
import { allEntries } from './all-entries.ts';
import { OUTER_OPTIMIZER, reducingBy } from './collective.ts';
import type { OuterStep } from './coordinator.ts';
import type { PinnedStrategy, PlannedPart } from './strategy.ts';

/** The result holds the state of `compress`, so each peer needs its own if the definition has that function. */
export function strategyFrom(definition: StrategyDefinition): PinnedStrategy {
  const { localSteps = 1, partitions = 1, parameters, compress, outerOptimizer } = definition;
  const { synchronous = outerOptimizer !== undefined } = definition;
  // Without an outer optimizer, compressed updates need not be summed by round, and take the usual feeds.
  const isCollective = synchronous && (compress === undefined || outerOptimizer !== undefined);
  const compressor = compress && new Compressor(definition);
  return {
    isShared: true,
    isCollective,
    settable: [
      'localSteps',
      'partitions',
      'contribution',
      'lookahead',
      ...(synchronous ? [] : (['staleness'] as const)),
    ],
    // Steps are scaled by 1/n for averaging. `recent` undoes that, and starts each round at the shared weights.
    // With partitions, that would hide from a peer its own progress on those that it has not sent yet.
    defaults: { localSteps, partitions, lookahead: synchronous && partitions === 1 ? 'recent' : 'auto' },
    fixed: {
      density: 1,
      warmup: [],
      ...(synchronous && { staleness: 1 }),
      ...(isCollective && { topology: 'direct' }),
    },
    ...(parameters && { parameters }),
    settings:
      ({ exchange: { localSteps, partitions } }) =>
      () => ({ localSteps, partitions, density: compressor?.density ?? 1 }),
    // A reduction sums fixed-point integers.
    encode: (part) => compressor?.encode(part) ?? allEntries(part, isCollective ? denseInt32Codec : denseFp32Codec),
    ...(isCollective && {
      createCoordinator: reducingBy(
        compress ? 'gather' : 'ring',
        outerOptimizer && ((config, states) => outerStepOf(definition, config, states)),
      ),
    }),
  };
}

/** Calls `compress` on each tensor of a partition, and encodes the results. */
class Compressor {
  readonly #definition: StrategyDefinition;
  #contexts: SliceContexts | undefined;
  /** The values to send, at their positions in the model. */
  #values: Float32Array | undefined;
  #positions: Uint32Array | undefined;
  /** The density of the last update. */
  density = 1;

  constructor(definition: StrategyDefinition) {
    this.#definition = definition;
  }

  encode({ config, accumulator: { residual, unit }, shard, range, mask, states }: PlannedPart): CodedDelta {
    const { layout, seed } = config;
    this.#contexts ??= new SliceContexts(
      this.#definition,
      config,
      'compress',
      peerRandom(seed, shard),
      states ?? new MethodStates(),
    );
    const values = (this.#values ??= new Float32Array(layout.size));
    const positions = (this.#positions ??= new Uint32Array(layout.size));
    let count = 0;
    for (const slice of tensorSlices(layout, range)) {
      const { low, high } = slice;
      const entries = residual.slice(low, high);
      if (mask !== null) for (let i = low; i < high; i++) entries[i - low]! *= mask[i]!;
      const result = this.#definition.compress!(entries, this.#contexts.next(slice));
      if (result === null) continue;
      const sent = 'indices' in result ? (result as Required<SparseUpdate>) : { indices: null, values: result };
      for (let i = 0; i < sent.values!.length; i++) {
        const position = low + (sent.indices?.[i] ?? i);
        values[position] = sent.values![i]!;
        if (Math.abs(values[position]) >= unit / 2 && mask?.[position] !== 0) positions[count++] = position;
      }
    }
    const encodeWith = (codec: typeof tensorValuesCodec) => ({
      code: codec.id,
      ...codec.encode(values, positions.subarray(0, count), { layout, range, unit }),
    });
    const coded = encodeWith(tensorValuesCodec);
    const size = range.high - range.low;
    this.density = Math.max(1, coded.delta.values.length) / size;
    return coded.encoded.payload.length > Float32Array.BYTES_PER_ELEMENT * size ? encodeWith(denseFp32Codec) : coded;
  }
}

function outerStepOf(definition: StrategyDefinition, config: SwarmConfig, states: MethodStates): OuterStep {
  const contexts = new SliceContexts(definition, config, OUTER_OPTIMIZER, seededRandom(config.seed), states);
  return (sum, range, parts = 1) => {
    const unit = parts * fixedPointUnit(config.exchange.latticeBits);
    for (const slice of tensorSlices(config.layout, range)) {
      const values = sum.subarray(slice.low - range.low, slice.high - range.low);
      const update = new Float32Array(values.length);
      addInUnits(update, { positions: null, offset: 0, values }, unit);
      values.set(fixedPointValues(definition.outerOptimizer!(update, contexts.next(slice)) as Float32Array, unit));
    }
  };
}

/** The contexts of one function of a strategy on one peer, for each part of a tensor that a partition holds. */
class SliceContexts {
  readonly #definition: StrategyDefinition;
  readonly #config: SwarmConfig;
  readonly #name: string;
  readonly #random: Random;
  readonly #states: MethodStates;

  /** @param name Tells this function's states and random numbers from those of the other. */
  constructor(definition: StrategyDefinition, config: SwarmConfig, name: string, random: Random, states: MethodStates) {
    this.#definition = definition;
    this.#config = config;
    this.#name = name;
    this.#random = random.fork(name);
    this.#states = states;
  }

  next({ tensor, low, high }: Range & { readonly tensor: Placed }): StrategyContext {
    const { exchange, peers } = this.#config;
    const slot = this.#states.slot(`${this.#name} ${low}`, () => {
      const context = tensorContext(this.#definition, exchange, tensor, this.#random.fork(low));
      return withState(this.#definition, high - low, context);
    });
    return { ...slot.context, offset: low - tensor.offset, round: slot.round++, peers };
  }
}
