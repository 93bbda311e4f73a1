import type { HostEntries, ResidualEntries } from '../../peer/replica/publishing/residual-entries.ts';
import type { Replica } from '../../peer/replica/replica.ts';
import { encodeSketch } from '../../src/codecs/trellis-codec.ts';
import type { CodecContext } from '../../src/codecs/update-codec.ts';
import type { Delta, Range } from '../../src/sum/delta.ts';
import type { Random } from '../../src/support/random.ts';
import type { DeviceLearner } from '../compute/device-learner.ts';

/** Selects entries from a residual in GPU memory. If the GPU cannot do a selection, it falls back to the host. */
export class DeviceEntries implements ResidualEntries {
  readonly #device: DeviceLearner;
  readonly #replica: Replica;
  readonly #random: Random;
  readonly #host: HostEntries;

  constructor(device: DeviceLearner, replica: Replica, random: Random, host: HostEntries) {
    this.#device = device;
    this.#replica = replica;
    this.#random = random;
    this.#host = host;
  }

  /** Takes no mask, because a peer that prunes keeps its residual in host memory. */
  mass(range: Range): Promise<number> {
    return this.#device.mass(range, null);
  }

  massAfter(range: Range, { values }: Delta): Promise<number> {
    return this.#device.mass(range, floatsOf(values, this.#replica.unit));
  }

  async topK(range: Range, wanted: number): Promise<Uint32Array> {
    const positions = await this.#device.topK(range, wanted, this.#replica.residual);
    if (positions !== null) return positions;
    await this.fetchRange(range);
    return this.#host.topK(range, wanted, null);
  }

  async fetchRange(range: Range): Promise<void> {
    this.#replica.residual.set(await this.#device.entries(range), range.low);
  }

  async sketch(perBit: number, context: CodecContext) {
    const sketch = await this.#device.sketch(context.range, perBit, this.#random.below(2 ** 32));
    if (sketch !== null) return encodeSketch(sketch, context);
    await this.fetchRange(context.range);
    return this.#host.sketch(perBit, context);
  }
}

/** Converts fixed-point values to floats. */
export function floatsOf(values: Int32Array, unit: number): Float32Array {
  return Float32Array.from(values, (value) => value * unit);
}
