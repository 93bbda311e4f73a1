/** Handles the Keras options that initialize, regularize or constrain a layer's weights. */

import * as z from 'zod';
import { configError } from '../../src/support/errors.ts';

type Settings = Readonly<Record<string, unknown>>;

const normalSchema = z.object({
  class_name: z.enum(['RandomNormal', 'TruncatedNormal']),
  config: z.object({ mean: z.literal(0), stddev: z.number().positive() }),
});

/** The standard deviation of a standard normal distribution that is truncated at 2. */
const TRUNCATED_DEVIATION = 0.8796;

/** Turns a normal initializer of a kernel or an embedding into the setting `deviation`. */
export function withInitializer(settings: Settings): Settings {
  // Keras 2 also lists an unused `kernel_initializer` for a depthwise convolution.
  const given =
    settings['depthwise_initializer'] ?? settings['kernel_initializer'] ?? settings['embeddings_initializer'];
  const normal = normalSchema.safeParse(given).data;
  if (normal === undefined) return settings;
  const scale = normal.class_name === 'TruncatedNormal' ? TRUNCATED_DEVIATION : 1;
  return { deviation: scale * normal.config.stddev, ...settings };
}

const fixedSchema = z.object({ class_name: z.enum(['Constant', 'Identity', 'Ones', 'Zeros']) });
/** The fixed initializers that layers have by default, each after its option. */
const DEFAULT_VALUES = /^((gamma|moving_variance)_initializer Ones|(alpha|beta|bias|moving_mean)_initializer Zeros)$/;

/** Throws CONFIG_INVALID if a layer asks for particular initial values, which weights drawn from the seed would replace. */
export function refuseFixedInitializers(settings: Settings): void {
  for (const [key, value] of Object.entries(settings)) {
    const kind = fixedSchema.safeParse(value).data?.class_name;
    if (kind === undefined || DEFAULT_VALUES.test(`${key} ${kind}`)) continue;
    const problem = `the layer ${settings['name']} has the ${key} ${kind}, but the run would draw its own initial weights`;
    throw configError('start', problem, "set start to 'weights' to keep those of your model");
  }
}

/**
 * Throws CONFIG_INVALID if a layer has a regularizer or a constraint, because training would not apply it.
 *
 * @param where The layer, as an error message names it.
 * @param settings Its JSON settings, or the layer of TensorFlow.js itself.
 */
export function refuseRegularizers(where: string, settings: object): void {
  for (const [key, value] of Object.entries(settings)) {
    const kind = /^[a-z_]{1,32}(regularizer|constraint)$/i.exec(key)?.[1]?.toLowerCase();
    if (kind === undefined || value == null) continue;
    const instead = kind === 'regularizer' ? 'set training.weightDecay instead' : 'train without it';
    const hint = `remove ${key} and ${instead}, or use your own training loop`;
    throw configError(
      'model.topology',
      `${where} has the option ${key}, which the built-in trainer cannot apply`,
      hint,
    );
  }
}
