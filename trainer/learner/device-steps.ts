import type { DeviceResidual } from '../../peer/learner/learner.ts';
import type { HostEntries, ResidualEntries } from '../../peer/replica/publishing/residual-entries.ts';
import type { Delta } from '../../src/sum/delta.ts';
import type { Random } from '../../src/support/random.ts';
import type { DeviceLearner } from '../compute/device-learner.ts';
import { DeviceEntries, floatsOf } from './device-entries.ts';
import { LocalSteps, type LocalStepsComponents, type LocalStepsInit } from './local-steps.ts';

/** Runs local steps with the residual and optimizer state in GPU memory. Only the loss is read back. */
export class DeviceSteps extends LocalSteps implements DeviceResidual {
  readonly #parts: LocalStepsComponents;
  readonly #device: DeviceLearner;

  constructor(components: LocalStepsComponents, device: DeviceLearner) {
    super(components);
    this.#parts = components;
    this.#device = device;
  }

  override async run({ localSteps, rate, l1, clipNorm }: LocalStepsInit, weights: Float32Array): Promise<number> {
    const { minibatches, replica, lookahead } = this.#parts;
    const { ahead, factor } = lookahead;
    const isUploaded = this.#device.loaded?.ahead === ahead;
    if (!isUploaded) {
      await this.syncToHost();
      await this.syncToDevice();
    }
    replica.readShared(weights);
    // Freshly uploaded lookahead has already been decayed for this round, so its factor is 1.
    await this.#device.begin(weights, isUploaded ? lookahead.kept : 1);
    for (let step = 0; step < localSteps; step++) {
      await this.#device.step(minibatches.next(), { rate, l1, clipNorm, factor });
    }
    return (await this.#device.loss()) / localSteps;
  }

  override async published({ positions, offset, values }: Delta, isSparse: boolean): Promise<void> {
    const { replica, lookahead } = this.#parts;
    const floats = floatsOf(values, replica.unit);
    const [low, sent] = positions === null ? [0, floats] : toDense(positions, floats);
    await this.#device.subtractPublished(offset + low, sent, isSparse && lookahead.masksMomentum);
  }

  entries(fallback: HostEntries, random: Random): ResidualEntries {
    return new DeviceEntries(this.#device, this.#parts.replica, random, fallback);
  }

  syncToDevice(): Promise<void> {
    const { replica, optimizer, lookahead } = this.#parts;
    return this.#device.load({ residual: replica.residual, state: optimizer.state, ahead: lookahead.ahead });
  }

  syncToHost(): Promise<void> {
    return this.#device.unload();
  }

  assertSynced(): void {
    if (this.#device.loaded !== null) throw new Error('the training state is on the device; call settle() first');
  }
}

/** Scatters sparse values into a dense array that spans from the first position (`low`) to the last. */
function toDense(positions: Uint32Array, values: Float32Array): [low: number, dense: Float32Array] {
  const low = positions[0] ?? 0;
  const dense = new Float32Array((positions.at(-1) ?? 0) + 1 - low);
  for (let k = 0; k < values.length; k++) dense[positions[k]! - low] = values[k]!;
  return [low, dense];
}
