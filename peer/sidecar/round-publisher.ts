import { denseInt32Codec } from '../../src/codecs/dense.ts';
import { type CodedUpdate, encodeAtRate } from '../../src/codecs/rate-encoder.ts';
import { TopKSelector } from '../../src/codecs/top-k.ts';
import type { CodecContext } from '../../src/codecs/update-codec.ts';
import { type Delta, partitionRange } from '../../src/sum/delta.ts';
import { tensorSlices } from '../../src/sum/tensor-layout.ts';
import type { Clock } from '../../src/support/clock.ts';
import { MurmurError } from '../../src/support/errors.ts';
import type { Random } from '../../src/support/random.ts';
import type { SwarmConfig } from '../../src/swarm-config.ts';
import { MAX_OWN_WEIGHT, overflows } from '../replica/guards/update-guard.ts';
import { frameOf } from '../replica/publishing/update-frames.ts';
import type { Replica } from '../replica/replica.ts';
import type { SwarmNode } from '../swarm-node.ts';

/** A round is sent as one update per partition of at most this size, so that no update takes long to encode. */
export const PARTITION_PARAMETERS = 2 ** 20;

/** Publishes partitions of the residual. */
export class RoundPublisher {
  readonly #components: { readonly node: SwarmNode; readonly clock: Clock; readonly replica: Replica };
  readonly #config: SwarmConfig;
  readonly #random: Random;
  readonly #selector = new TopKSelector(PARTITION_PARAMETERS);

  constructor(components: { node: SwarmNode; clock: Clock; replica: Replica }, config: SwarmConfig, random: Random) {
    this.#components = components;
    this.#config = config;
    this.#random = random;
  }

  /**
   * Publishes one partition and returns the size of its frame. Throws TRAINING_DIVERGED.
   *
   * @param rate Bits per parameter, or `exact` to empty the residual.
   * @param step The step count to put in the frame.
   */
  async publish(partition: number, rate: number | 'exact', step: number): Promise<number> {
    const { node, clock, replica } = this.#components;
    const { layout, exchange } = this.#config;
    const { partitions } = exchange;
    const context = { layout, range: partitionRange(partition, partitions, layout.size), unit: replica.unit };
    const { delta, ...coded } = await this.#encode(rate, context);
    if (overflows(replica.sum.values, delta)) throw this.#overflowError(delta, context);
    const sequence = replica.publish(delta);
    const header = { sequence, samples: step, publishedAtMs: clock.nowMs(), isTraceable: true };
    const bytes = frameOf(replica, { ...coded, partition, partitions, residualMs: 0 }, header);
    node.exchange.endRound({ sequence, bytes });
    node.metrics.counters.published(bytes);
    return bytes.length;
  }

  async #encode(rate: number | 'exact', context: CodecContext): Promise<CodedUpdate> {
    const { residual } = this.#components.replica;
    if (rate === 'exact') return { code: denseInt32Codec.id, ...denseInt32Codec.encode(residual, null, context) };
    return encodeAtRate(residual, rate, context, (range, wanted) =>
      this.#selector.select(residual, range, wanted, this.#random, null),
    );
  }

  #overflowError({ positions, offset, values }: Delta, { layout, range, unit }: CodecContext): MurmurError {
    const sum = this.#components.replica.sum.values;
    const positionOf = (k: number) => positions?.[k] ?? offset + k;
    const position = positionOf(values.findIndex((value, k) => Math.abs(sum[positionOf(k)]! + value) > MAX_OWN_WEIGHT));
    const slice = [...tensorSlices(layout, range)].find(({ high }) => position < high)!;
    return new MurmurError({
      code: 'TRAINING_DIVERGED',
      field: slice.tensor.name,
      problem: `a weight has moved by more than ${MAX_OWN_WEIGHT * unit} since the start, which the shared sum cannot hold`,
      hint: 'lower the learning rate, or normalize the targets',
    });
  }
}
