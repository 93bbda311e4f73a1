import { isObject } from './records.ts';

/** Hugging Face's metadata for each column, by name. It comes from a file, so it must be validated before use. */
export type Features = Readonly<Record<string, unknown>>;

/** Returns the class names of a `ClassLabel` feature, or null for any other feature. */
export function classNamesOf(feature: unknown): string[] | null {
  if (!isObject(feature) || feature['_type'] !== 'ClassLabel') return null;
  const { names } = feature;
  return Array.isArray(names) && names.length > 0 && names.every((name) => typeof name === 'string') ? names : null;
}
