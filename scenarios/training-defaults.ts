import { dataSources } from '../src/data/data-sources.ts';
import { zooTraining } from '../src/models/zoo.ts';
import { DEFAULT_OPTIMISER, optimisers } from '../src/optimizers/optimizers.ts';

/** Of data, where a scenario says none. */
export const DEFAULT_KIND = 'digits';

/** The definition with the model that fits its data, where it names none. */
export function withUsualModel<T>(definition: T): T {
  if (!isSection(definition) || definition['model'] != null) return definition;
  const { data = {} } = definition;
  const { kind = DEFAULT_KIND } = isSection(data) ? data : {};
  const source = dataSources.get(kind as string);
  return source === undefined ? definition : { ...definition, model: source.model };
}

/**
 * A definition that also says what its model and its optimiser are usually trained with, where it does not say so itself.
 * What a model is trained with belongs to one optimiser: it does not count where the definition names another.
 */
export function withTrainingDefaults<T>(definition: T): T {
  if (!isSection(definition)) return definition;
  const { model, training = {} } = definition;
  if (!isSection(training)) return definition;
  const given = Object.fromEntries(Object.entries(training).filter(([, value]) => value !== undefined));
  const usual = zooTraining.get(model as string) ?? {};
  const { optimiser = DEFAULT_OPTIMISER } = usual;
  const chosen = given['optimiser'] ?? optimiser;
  const defaults = { ...optimisers.get(chosen as string)?.defaults, ...(chosen === optimiser && usual) };
  return { ...definition, training: { ...defaults, ...given } };
}

/** Whatever is none is refused when the fields are checked. */
function isSection(value: unknown): value is Record<string, unknown> {
  return value !== null && typeof value === 'object' && !Array.isArray(value);
}
