import { createHash } from 'node:crypto';
import { configError } from '../../src/support/errors.ts';
import type { DatasetLosses } from './data-loss.ts';
import {
  type DataFields,
  type DataSource,
  type DataSpec,
  type SourceContext,
  trainCountForEvaluation,
} from './data-source.ts';
import type { Dataset, Split } from './dataset.ts';
import { readTargets } from './dataset.ts';
import { type Reference, withClasses } from './reference.ts';

/** Opens the data at `path`. Errors name `field` as the setting that the path came from. */
export type OpenData = (
  fields: DataFields,
  place: { readonly path: string | null; readonly field: string } & Pick<SourceContext, 'holdsOut' | 'reference'>,
) => Promise<Dataset>;

/**
 * Opens a data set whose training samples are private to this peer. The test split is the shared `data.testPath` if
 * that is set, or else a held-out part of the private data.
 *
 * @throws CONFIG_INVALID if the classes or the sample shape differ from those of the run
 */
export async function openPrivateData(
  data: DataSpec,
  source: DataSource,
  open: OpenData,
  saved: Reference | null,
): Promise<Dataset> {
  const { testPath, classes, paths = [data.path] } = data;
  const openListed: OpenData = async (...given) => withClasses(await open(...given), classes, 'data.classes');
  const openSites = async (fields: DataFields, place: Pick<SourceContext, 'holdsOut' | 'reference'>) => {
    const sites: Dataset[] = [];
    for (const path of paths) sites.push(await openListed(fields, { path, field: 'data.path', ...place }));
    return sites;
  };
  if (testPath === undefined) {
    if (source.task === undefined) {
      const problem = `this field is required for private ${source.name} data, so that all peers use one scaling`;
      const hint = 'set it to a file that every peer has, which then defines the classes, the scaling and the test set';
      throw configError('data.testPath', problem, hint);
    }
    // Private data differs between peers by design, so there is no digest to compare.
    return { ...pooled(await openSites(data, { holdsOut: true, reference: saved }), false), digest: null };
  }
  const counts = { shards: undefined, validation: undefined, train: trainCountForEvaluation(source) };
  const common = { path: testPath, field: 'data.testPath', holdsOut: false, reference: saved };
  const shared = await openListed({ ...data, ...counts }, common);
  const { preparation } = shared;
  const field = saved === null || saved.hasNewHead ? 'data.testPath' : 'start';
  const reference =
    preparation && ({ ...shared, preparation, field, dataset: shared, hasSavedInputs: saved !== null } as const);
  const sites = await openSites({ ...data, test: 1 }, { holdsOut: false, reference });
  const other = sites.find(({ sampleShape }) => shared.sampleShape.join() !== sampleShape.join());
  if (other !== undefined) {
    const problem =
      `the test samples have the shape ${shared.sampleShape.join('x')}, ` +
      `but this peer's training samples have the shape ${other.sampleShape.join('x')}`;
    const hint = 'set data.size to resize both';
    throw configError('data.testPath', problem, hint);
  }
  const alone = pooled(sites, true);
  const warnings = [...new Set([...(alone.warnings ?? []), ...(shared.warnings ?? [])])];
  return {
    ...alone,
    warnings,
    ...lossesOf([alone, shared]),
    test: shared.test,
    digest: shared.digest,
  };
}

/** Joins the private data of several sites. They share their preprocessing, and their test set if the run has one. */
function pooled(sites: readonly Dataset[], hasSharedTest: boolean): Dataset {
  const [first] = sites as [Dataset];
  const privateDigest = sites
    .reduce((hash, { digest }) => hash.update(`${digest}`), createHash('sha256'))
    .digest('hex');
  if (sites.length === 1) return { ...first, privateDigest };
  const validations = sites.flatMap(({ validation }) => validation ?? []);
  return {
    ...first,
    privateDigest,
    warnings: [...new Set(sites.flatMap(({ warnings = [] }) => warnings))],
    ...lossesOf(sites),
    train: concatenated(sites.map(({ train }) => train)),
    test: hasSharedTest ? first.test : concatenated(sites.map(({ test }) => test)),
    ...(validations.length > 0 && { validation: concatenated(validations) }),
  };
}

function lossesOf(parts: readonly Dataset[]): DatasetLosses {
  return {
    losses: parts.flatMap(({ losses = [] }) => losses),
    lateLosses: () => parts.flatMap(({ lateLosses }) => lateLosses?.() ?? []),
  };
}

function concatenated(splits: readonly Split[]): Split {
  const starts = [0];
  for (const { count } of splits) starts.push(starts.at(-1)! + count);
  const count = starts.pop()!;
  const locate = (index: number) => {
    const site = starts.findLastIndex((start) => start <= index);
    return { split: splits[site]!, at: index - starts[site]! };
  };
  const labels = splits[0]!.labels && new Int32Array(count);
  for (const [site, split] of splits.entries()) labels?.set(split.labels!, starts[site]);
  const read: Split['read'] = (index, into, offset, draw) => {
    const { split, at } = locate(index);
    split.read(at, into, offset, draw);
  };
  if (labels !== null) return { count, labels, read };
  return {
    count,
    labels,
    read,
    readTargets(index, into, offset, draw) {
      const { split, at } = locate(index);
      readTargets(split, at, into, offset, draw);
    },
  };
}
