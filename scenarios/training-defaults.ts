import { dataSources } from '../src/data/data-sources.ts';
import { zooTraining } from '../src/models/zoo.ts';
import { DEFAULT_OPTIMIZER, optimizers } from '../src/optimizers/optimizers.ts';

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
 * A definition that also says what its model and its optimizer are usually trained with, where it does not say so itself.
 * What a model is trained with belongs to one optimizer: it does not count where the definition names another.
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

/** Whatever is none is refused when the fields are checked. */
function isSection(value: unknown): value is Record<string, unknown> {
  return value !== null && typeof value === 'object' && !Array.isArray(value);
}
