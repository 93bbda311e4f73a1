import { isFailure } from '../../src/support/errors.ts';
import { hasMatchingShapes } from './check-sample-shape.ts';
import type { DataSpec } from './data-source.ts';
import type { Dataset } from './dataset.ts';

/**
 * Reads a table or arrays by the rules of version 0.27 if only those give what a stored manifest, checkpoint or model
 * was made for. Otherwise a resumed run would get other inputs, classes or held-out samples.
 */
export async function readAsStored(data: DataSpec, read: (isLegacy: boolean) => Promise<Dataset>): Promise<Dataset> {
  const { planned, reference } = data;
  const attempt = (isLegacy: boolean) =>
    read(isLegacy).catch((error) => (isFailure(error) ? error : Promise.reject(error)));
  const current = planned === undefined ? await read(false) : await attempt(false);
  const subject = current instanceof Error ? undefined : current.subjectColumn;
  const holdout = subject === undefined ? undefined : reference?.preparation.holdout;
  const fits = (dataset: Dataset | Error): dataset is Dataset => {
    if (dataset instanceof Error) return false;
    const { digest, privateDigest, preparation } = dataset;
    if (planned?.dataDigest !== undefined) return [digest, privateDigest].join('') === planned.dataDigest;
    if (holdout !== undefined && holdout.digest !== preparation?.holdout?.digest) return false;
    return planned === undefined || hasMatchingShapes(planned.topology, dataset);
  };
  const legacy = fits(current) ? null : await attempt(true);
  if (legacy === null || !fits(legacy)) return current instanceof Error ? Promise.reject(current) : current;
  if (subject === undefined) return legacy;
  const warning =
    `this run continues one that held out single rows, so its scores are too high for a new ${subject}; ` +
    'train from scratch to hold out whole subjects';
  return { ...legacy, warnings: [...(legacy.warnings ?? []), warning] };
}
