import type { MethodSettings } from '../../methods/contexts.ts';
import { tensorContext } from '../../methods/contexts.ts';
import { definedMethods, isCustomName } from '../../methods/defined-methods.ts';
import type { QuantizerDefinition } from '../../methods/definitions.ts';
import { loadMethod } from '../../methods/method-code.ts';
import { lookUpRegistered } from '../../support/registered.ts';
import { createQuantizers } from './built-in.ts';
import { linearKMeans } from './k-means.ts';
import type { Quantizer } from './quantizer.ts';

/** All quantizers, keyed by their `compression.quantizer` name. */
export const quantizers = createQuantizers();

export const DEFAULT_QUANTIZER = linearKMeans.name;

/**
 * Looks up a quantizer. Throws CONFIG_INVALID if the name is unknown.
 *
 * @param settings Needed to run a user's quantizer. Without them, only its name is checked.
 */
export function quantizerOf(name = DEFAULT_QUANTIZER, settings?: MethodSettings): Quantizer {
  if (isCustomName(name))
    return settings ? quantizerFrom(loadMethod('quantizer', name, settings.code), settings) : { ...linearKMeans, name };
  const defined = definedMethods('quantizer').map((each) => [each.name, quantizerFrom(each, {})] as const);
  return lookUpRegistered(new Map([...quantizers, ...defined]), name, 'compression.quantizer');
}

function quantizerFrom(definition: QuantizerDefinition, settings: MethodSettings): Quantizer {
  return {
    name: definition.name,
    codebook: (values, levels, tensor = { name: 'weights', shape: [values.length] }) =>
      definition.codebook(values, levels, tensorContext(definition, settings, tensor)) as Float32Array,
  };
}
