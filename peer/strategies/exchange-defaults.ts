import { isSection } from '../../src/config/check.ts';
import { PLAN_FIELDS } from './strategy.ts';

/** A definition that sets any of these tunes the exchange itself, and gets the fixed defaults for the others. */
const TUNING_FIELDS = ['control', ...PLAN_FIELDS];

/**
 * Fills in the strategy: `adaptive`, or `partial` if the definition tunes the exchange itself. Untrusted swarms
 * also get `partial`, whose constants were chosen for them.
 */
export function withExchangeDefaults<T>(definition: T): T {
  if (!isSection(definition)) return definition;
  const { exchange = {} } = definition;
  if (!isSection(exchange) || exchange['strategy'] !== undefined) return definition;
  const isTuned = TUNING_FIELDS.some((field) => exchange[field] !== undefined);
  const isFixed = isTuned || exchange['untrusted'] === true;
  return { ...definition, exchange: { ...exchange, strategy: isFixed ? 'partial' : 'adaptive' } };
}
