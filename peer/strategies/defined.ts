/** Builds a strategy from its public definition. */

import { denseFp32Codec, denseInt32Codec } from '../../src/codecs/dense.ts';
import { tensorValuesCodec } from '../../src/codecs/tensor-values.ts';
import { peerRandom, type SwarmConfig } from '../../src/config/swarm-config.ts';
import { tensorContext, withState } from '../../src/methods/contexts.ts';
import type { SparseUpdate, StrategyContext, StrategyDefinition } from '../../src/methods/definitions.ts';
import { loadSlots, type MethodSlot, MethodStates, saveSlots } from '../../src/methods/method-states.ts';
import { addInUnits, partitionRange, type Range } from '../../src/sum/delta.ts';
import { fixedPointUnit, fixedPointValues } from '../../src/sum/fixed-point.ts';
import { type Placed, tensorSlices } from '../../src/sum/tensor-layout.ts';
import { type Random, seededRandom } from '../../src/support/random.ts';
import type { CodedDelta } from '../accumulator/update-frames.ts';
import { allEntries } from './all-entries.ts';
import { reducingBy } from './collective.ts';
import type { OuterOptimizer } from './coordinator.ts';
import type { PinnedStrategy, PlannedPart } from './strategy.ts';

/** Begins the keys of an outer optimizer in `MethodStates`. */
const OUTER_OPTIMIZER = 'outer optimizer';

/** The result holds the state of `compress`, so each peer needs its own if the definition has that function. */
export function strategyFrom(definition: StrategyDefinition): PinnedStrategy {
  const { localSteps = 1, partitions = 1, parameters, compress, outerOptimizer } = definition;
  const { synchronous = outerOptimizer !== undefined } = definition;
  const compressor = compress && new Compressor(definition);
  return {
    isShared: true,
    isCollective: synchronous,
    errorFeedback: Number(definition.errorFeedback ?? 1),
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
      ...(synchronous && { staleness: 1, topology: 'direct' }),
    },
    ...(parameters && { parameters }),
    settings:
      ({ exchange: { localSteps, partitions } }) =>
      () => ({ localSteps, partitions, density: compressor?.density ?? 1 }),
    // A reduction sums fixed-point integers.
    encode: (part) => compressor?.encode(part) ?? allEntries(part, synchronous ? denseInt32Codec : denseFp32Codec),
    ...(synchronous && {
      createCoordinator: reducingBy(
        compress ? 'gather' : 'ring',
        outerOptimizer && ((config, states) => outerOptimizerOf(definition, config, states)),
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

  encode({ config, accumulator, shard, range, mask, states }: PlannedPart): CodedDelta {
    const { layout, seed } = config;
    const { unit } = accumulator;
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
      const entries = accumulator.copyResidual(slice);
      if (mask !== null) for (let i = low; i < high; i++) entries[i - low]! *= mask[i]!;
      const result = this.#definition.compress!(entries, this.#contexts.next(slice));
      if (result === null) continue;
      const sent = 'indices' in result ? (result as Required<SparseUpdate>) : { indices: null, values: result };
      // The codecs round halves differently, and the result must not depend on which one is smaller.
      const rounded = fixedPointValues(sent.values as Float32Array, unit);
      for (let i = 0; i < rounded.length; i++) {
        const position = low + (sent.indices?.[i] ?? i);
        values[position] = rounded[i]! * unit;
        if (rounded[i] !== 0 && mask?.[position] !== 0) positions[count++] = position;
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

function outerOptimizerOf(definition: StrategyDefinition, config: SwarmConfig, states: MethodStates): OuterOptimizer {
  const { layout, exchange } = config;
  const contexts = new SliceContexts(definition, config, OUTER_OPTIMIZER, seededRandom(config.seed), states);
  const allSlots = () =>
    Array.from({ length: exchange.partitions }, (_, index) => partitionRange(index, exchange.partitions, layout.size))
      .flatMap((range) => [...tensorSlices(layout, range)])
      .map((slice) => contexts.slot(slice));
  return {
    step(sum, range, parts = 1) {
      const unit = parts * fixedPointUnit(exchange.latticeBits);
      for (const slice of tensorSlices(layout, range)) {
        const values = sum.subarray(slice.low - range.low, slice.high - range.low);
        const update = new Float32Array(values.length);
        addInUnits(update, { positions: null, offset: 0, values }, unit);
        values.set(fixedPointValues(definition.outerOptimizer!(update, contexts.next(slice)) as Float32Array, unit));
      }
    },
    save() {
      const slots = allSlots();
      return { state: saveSlots(slots), calls: slots.reduce((sum, { round }) => sum + round, 0) };
    },
    load: (state) => loadSlots(allSlots(), state),
  };
}

type Slice = Range & { readonly tensor: Placed };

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

  slot({ tensor, low, high }: Slice): MethodSlot {
    return this.#states.slot(`${this.#name} ${low}`, () => {
      const context = tensorContext(this.#definition, this.#config.exchange, tensor, this.#random.fork(low));
      return withState(this.#definition, high - low, context);
    });
  }

  next(slice: Slice): StrategyContext {
    const slot = this.slot(slice);
    return { ...slot.context, offset: slice.low - slice.tensor.offset, round: slot.round++, peers: this.#config.peers };
  }
}
