import type { DeviceModel } from '../compute/device/device-model.ts';
import { clipFactorFor, LocalSteps, type LocalStepsComponents, type LocalStepsInit } from './local-steps.ts';

/** Runs the steps of the default exchange on a device. Only the loss and the gradient's norm are read back. */
export class DeviceModelSteps extends LocalSteps {
  readonly #model: DeviceModel;

  constructor(components: LocalStepsComponents, model: DeviceModel) {
    super(components);
    this.#model = model;
  }

  override async run({ localSteps, rate, share, l1, clipNorm }: LocalStepsInit): Promise<number> {
    const { minibatches, local, limit, compressor } = this.components;
    await this.#model.setCompression(compressor.stepCompression());
    let total = 0;
    for (let step = 0; step < localSteps; step++) {
      const { loss, squares } = await this.#model.backward(minibatches.next(), l1);
      const clip = clipFactorFor(squares, clipNorm);
      this.clip.add(clip);
      const corrected = await this.#model.correct(clip, local.tracksGradients);
      if (share !== undefined) limit.record(loss, clip * (corrected ?? squares));
      await this.#model.step({ clip, rate: rate * (share === undefined ? 1 : limit.factor(share)) });
      total += loss;
    }
    return total / localSteps;
  }
}
