import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';

/** The benchmarks run from `dist`, and the tests from the sources. */
const CHECKOUT = fileURLToPath(new URL('..', import.meta.url)).replace(/dist[\\/]$/, '');
const DEFAULT_FOLDER = 'datasets';

/**
 * Returns the path of a public data set for tests and benchmarks. `MURMUR_DATASETS` sets the parent folder, relative to
 * the root of the checkout.
 */
export function datasetPath(name: string): string {
  return resolve(CHECKOUT, process.env['MURMUR_DATASETS'] || DEFAULT_FOLDER, name);
}

/** Returns the data set's path, or undefined if it does not exist. */
export function findDataset(name: string): string | undefined {
  const path = datasetPath(name);
  return existsSync(path) ? path : undefined;
}
