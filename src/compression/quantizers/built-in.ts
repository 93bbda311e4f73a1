import { seededRandom } from '../../support/random.ts';
import { binaryQuantizer, powerOfTwoQuantizer, ternaryQuantizer, uniformQuantizer } from './fixed-point.ts';
import { densityKMeans, forgyKMeans, intervalMeans, linearKMeans } from './k-means.ts';
import { learnedSteps } from './learned.ts';
import type { Quantizer } from './quantizer.ts';
import { clusteredKernels } from './shared-windows.ts';
import { sixteenBitQuantizer } from './sixteen-bits.ts';

/** Returns the built-in quantizers by name. One that draws random numbers starts from the same seed each time. */
export function createQuantizers(): Map<string, Quantizer> {
  const all = [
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
  ];
  return new Map(all.map((quantizer) => [quantizer.name, quantizer]));
}
