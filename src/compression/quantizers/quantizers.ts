import { seededRandom } from '../../support/random.ts';
import { registered } from '../../support/registered.ts';
import { binaryQuantiser, powerOfTwoQuantiser, ternaryQuantiser, uniformQuantiser } from './fixed-point.ts';
import { densityKMeans, forgyKMeans, intervalMeans, linearKMeans } from './k-means.ts';
import { learntSteps } from './learned.ts';
import type { Quantiser } from './quantizer.ts';
import { clusteredKernels } from './shared-windows.ts';
import { sixteenBitQuantiser } from './sixteen-bits.ts';

/** All quantisers, by the name that `compression.quantiser` gives. */
export const quantisers = new Map<string, Quantiser>(
  [
    linearKMeans,
    densityKMeans,
    forgyKMeans(seededRandom(1)),
    intervalMeans,
    uniformQuantiser,
    learntSteps,
    powerOfTwoQuantiser,
    ternaryQuantiser,
    binaryQuantiser,
    sixteenBitQuantiser,
    clusteredKernels,
  ].map((quantiser) => [quantiser.name, quantiser]),
);

/** Where a manifest names none. */
export const DEFAULT_QUANTISER = linearKMeans.name;

/** Throws CONFIG_INVALID where there is none of that name. */
export function quantiserOf(name = DEFAULT_QUANTISER): Quantiser {
  return registered(quantisers, name, 'compression.quantiser');
}
