import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';

const CHECKOUT = fileURLToPath(new URL('../..', import.meta.url));
const DEFAULT_FOLDER = '../shared/datasets';

/**
 * A path in the folder of the public data sets that tests and benchmarks read. `MURMUR_DATASETS` names that folder; a relative
 * path starts at the root of the checkout.
 */
export function datasetPath(name: string): string {
  return resolve(CHECKOUT, process.env['MURMUR_DATASETS'] || DEFAULT_FOLDER, name);
}

/** The same path where it exists. */
export function findDataset(name: string): string | undefined {
  const path = datasetPath(name);
  return existsSync(path) ? path : undefined;
}
