import { layerAdaptivePruner, magnitudePruners } from '../../../src/compression/pruners/magnitude.ts';
import { lookUpRegistered } from '../../../src/support/registered.ts';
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

/** Looks up a pruner. Throws CONFIG_INVALID if the name is unknown. */
export function prunerOf(name = DEFAULT_PRUNER): Pruner {
  return lookUpRegistered(pruners, name, 'compression.pruner');
}
