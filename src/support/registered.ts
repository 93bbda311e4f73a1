import { configError } from './errors.ts';

/**
 * Looks up `name`, the value of `field`, in a registry. Throws CONFIG_INVALID with the valid names if it is missing.
 */
export function lookUpRegistered<T>(registry: ReadonlyMap<string, T>, name: string, field: string): T {
  const found = registry.get(name);
  if (found !== undefined) return found;
  const known = [...registry.keys()].map((each) => JSON.stringify(each)).join(', ');
  const problem = `expected one of ${known}, got ${JSON.stringify(name)}`;
  throw configError(field, problem, `set ${field} to one of these values`);
}
