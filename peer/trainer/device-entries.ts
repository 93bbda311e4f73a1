import { codedPicture } from '../../src/codecs/rotated-signs.ts';
import type { CodeContext } from '../../src/codecs/update-code.ts';
import type { DeviceLearner } from '../../src/compute/device-learner.ts';
import type { Delta, Range } from '../../src/sum/delta.ts';
import type { Random } from '../../src/support/random.ts';
import type { Replica } from '../replica/replica.ts';
import type { HostEntries, ResidualEntries } from '../replica/residual-entries.ts';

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

  massBehind(range: Range, { values }: Delta): Promise<number> {
    return this.#device.mass(range, floatsOf(values, this.#replica.unit));
  }

  async largest(range: Range, wanted: number): Promise<Uint32Array> {
    const positions = await this.#device.largest(range, wanted, this.#replica.residual);
    if (positions !== null) return positions;
    await this.whole(range);
    return this.#host.largest(range, wanted, null);
  }

  async whole(range: Range): Promise<void> {
    this.#replica.residual.set(await this.#device.entries(range), range.low);
  }

  async picture(perBit: number, context: CodeContext) {
    const picture = await this.#device.picture(context.range, perBit, this.#random.below(2 ** 32));
    if (picture !== null) return codedPicture(picture, context);
    await this.whole(context.range);
    return this.#host.picture(perBit, context);
  }
}

/** Converts fixed-point values to floats. */
export function floatsOf(values: Int32Array, unit: number): Float32Array {
  return Float32Array.from(values, (value) => value * unit);
}
