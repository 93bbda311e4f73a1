import { seededRandom } from '../../support/random.ts';
import { lookUpRegistered } from '../../support/registered.ts';
import { binaryQuantizer, powerOfTwoQuantizer, ternaryQuantizer, uniformQuantizer } from './fixed-point.ts';
import { densityKMeans, forgyKMeans, intervalMeans, linearKMeans } from './k-means.ts';
import { learnedSteps } from './learned.ts';
import type { Quantizer } from './quantizer.ts';
import { clusteredKernels } from './shared-windows.ts';
import { sixteenBitQuantizer } from './sixteen-bits.ts';

/** All quantizers, keyed by their `compression.quantizer` name. */
export const quantizers = new Map<string, Quantizer>(
  [
    linearKMeans,
    densityKMeans,
    forgyKMeans(seededRandom(1)),
    intervalMeans,
    uniformQuantizer,
    learnedSteps,
    powerOfTwoQuantizer,
    ternaryQuantizer,
    binaryQuantizer,
    sixteenBitQuantizer,
    clusteredKernels,
  ].map((quantizer) => [quantizer.name, quantizer]),
);

export const DEFAULT_QUANTIZER = linearKMeans.name;

/** Looks up a quantizer. Throws CONFIG_INVALID if the name is unknown. */
export function quantizerOf(name = DEFAULT_QUANTIZER): Quantizer {
  return lookUpRegistered(quantizers, name, 'compression.quantizer');
}
