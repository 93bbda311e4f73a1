import { isSection } from '../../src/config/check.ts';
import { dataSources } from '../data/data-sources.ts';
import { zooTraining } from '../models/zoo.ts';
import { DEFAULT_OPTIMIZER, optimizers } from '../optimizers/optimizers.ts';

/** The default `data.kind`. */
export const DEFAULT_KIND = 'digits';

/** Fills in the default model for the kind of data, unless the definition names one. */
export function withDefaultModel<T>(definition: T): T {
  if (!isSection(definition) || definition['model'] != null) return definition;
  const { data = {} } = definition;
  const { kind = DEFAULT_KIND } = isSection(data) ? data : {};
  const source = dataSources.get(kind as string);
  return source === undefined ? definition : { ...definition, model: source.model };
}

/**
 * Fills in the training defaults of the optimizer and of the built-in model. A model's defaults are tuned for one
 * optimizer, so they are ignored if the definition names another.
 */
export function withTrainingDefaults<T>(definition: T): T {
  if (!isSection(definition)) return definition;
  const { model, training = {} } = definition;
  if (!isSection(training)) return definition;
  const given = Object.fromEntries(Object.entries(training).filter(([, value]) => value !== undefined));
  const usual = zooTraining.get(model as string) ?? {};
  const { optimizer = DEFAULT_OPTIMIZER } = usual;
  const chosen = given['optimizer'] ?? optimizer;
  const defaults = { ...optimizers.get(chosen as string)?.defaults, ...(chosen === optimizer && usual) };
  return { ...definition, training: { ...defaults, ...given } };
}
