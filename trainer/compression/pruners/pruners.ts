import { globalPruner, layerAdaptivePruner, magnitudePruners } from '../../../src/compression/pruners/magnitude.ts';
import type { MethodSettings } from '../../../src/methods/contexts.ts';
import { definedMethods, isCustomName } from '../../../src/methods/defined-methods.ts';
import { loadMethod } from '../../../src/methods/method-code.ts';
import { lookUpRegistered } from '../../../src/support/registered.ts';
import { prunerFrom } from './defined.ts';
import { filterPruner, scalePruner } from './filters.ts';
import { damagePruner, movementPruner } from './gradients.ts';
import { thresholdPruner, variationalPruner } from './learned.ts';
import type { Pruner } from './pruner.ts';
import { thinetPruner } from './thinet.ts';
import { twoOfFourPruner } from './two-of-four.ts';

/** All pruners, keyed by their `compression.pruner` name. */
export const pruners = new Map<string, Pruner>(
  [
    ...magnitudePruners,
    damagePruner,
    movementPruner,
    thresholdPruner,
    variationalPruner,
    filterPruner,
    scalePruner,
    thinetPruner,
    twoOfFourPruner,
  ].map((pruner) => [pruner.name, pruner]),
);

export const DEFAULT_PRUNER = layerAdaptivePruner.name;

/**
 * Looks up a pruner. Throws CONFIG_INVALID if the name is unknown.
 *
 * @param settings Needed to run a user's pruner. Without them, only its name is checked.
 */
export function prunerOf(name = DEFAULT_PRUNER, settings?: MethodSettings): Pruner {
  if (isCustomName(name))
    return settings ? prunerFrom(loadMethod('pruner', name, settings.code), settings) : { ...globalPruner, name };
  const defined = definedMethods('pruner').map((each) => [each.name, prunerFrom(each)] as const);
  return lookUpRegistered(new Map([...pruners, ...defined]), name, 'compression.pruner');
}
