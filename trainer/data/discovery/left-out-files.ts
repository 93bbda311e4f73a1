import { basename, join } from 'node:path';
import { formatList } from '../../../src/support/format.ts';
import type { Disk } from '../../../src/system/disk.ts';
import { arrayFiles, arrayRole } from '../arrays/array-names.ts';
import type { FileConvention } from '../data-source.ts';
import { missingData, nullOnFailure } from '../read-file.ts';
import { joinShards } from '../records/shards.ts';
import { openFile } from '../tables/open-rows.ts';
import { hasSplitName, tableFiles, tableName } from '../tables/table-files.ts';
import type { FileSet } from './file-sets.ts';
import type { FoundFile } from './folder-tree.ts';
import { namesOtherSplit } from './other-splits.ts';

/** Bounds the time for a folder with many unrelated files. The nearest ones come first. */
const MAX_COMPARED = 64;
/** Such a file continues the training data, even if it lacks a column. */
const NUMBERED_TRAINING_FILE = /^train(ing)?[-_. ]?\d+\./i;

/**
 * Throws DATA_MISSING if a folder has further files with the same columns or sample shape as its training file. They may
 * be more of the data or a copy, which only the user knows.
 *
 * @param files all files in the folder and its subfolders
 */
export async function refuseLeftOutFiles(
  disk: Disk,
  { place, field }: { readonly place: string; readonly field: string },
  form: FileConvention,
  { files: parts, shards, set }: FileSet,
  files: readonly FoundFile[],
): Promise<void> {
  const train = parts.get('train');
  if (train === undefined || (form !== tableFiles && form !== arrayFiles)) return;
  const read = [...parts.values(), ...[...(shards?.values() ?? [])].flat()];
  const stems = new Set(read.map((path) => stemOf(path)));
  const isSplit = (name: string) => (form === tableFiles ? hasSplitName(name) : arrayRole(stemOf(name)).part !== null);
  const others = files.filter(({ folder, name }) => {
    const named = form.partOf(name);
    // The same file in another format is no loss, nor is the one from which the splits were taken.
    if (named === null || stems.has(stemOf(join(folder.path, name)))) return false;
    if (named.set === set && !isSplit(name) && isSplit(basename(train))) return false;
    return !namesOtherSplit(join(folder.path, name).slice(join(place).length));
  });
  if (others.length === 0) return;
  const layoutOf = (path: string) =>
    nullOnFailure(form === tableFiles ? columnsOf(disk, path) : sampleShapeOf(disk, path));
  const layout = await layoutOf(train);
  if (layout === null) return;
  const lost: string[] = [];
  for (const { folder, name, shards = [join(folder.path, name)] } of joinShards(others).slice(0, MAX_COMPARED)) {
    if (NUMBERED_TRAINING_FILE.test(basename(shards[0]!)) || (await layoutOf(shards[0]!)) === layout)
      lost.push(...shards);
  }
  if (lost.length === 0) return;
  const same = form === tableFiles ? 'columns' : 'sample shape';
  const joining = form === tableFiles ? 'name the files train-1, train-2 and so on' : 'concatenate the arrays';
  const isSingle = (shards?.get('train')?.length ?? 1) === 1;
  const problem = `has files with the name or the ${same} of ${train} that would not be read: ${formatList(lost)}`;
  const hint = `to use them, ${joining}; otherwise move them away${isSingle ? `, or give the path ${train}` : ''}`;
  throw missingData(field, place, hint, problem);
}

/** Returns a path or a name without its extension. */
function stemOf(path: string): string {
  const name = basename(path);
  return path.slice(0, -name.length) + (tableName(name)?.stem ?? name.replace(/\.np[yz]$/i, ''));
}

async function columnsOf(disk: Disk, path: string): Promise<string> {
  return JSON.stringify([...(await openFile(disk, path)).names].sort());
}

async function sampleShapeOf(disk: Disk, path: string): Promise<string | null> {
  const { openArrays } = await import('../arrays/array-file.ts');
  const arrays = await openArrays(disk, path, stemOf(basename(path)));
  return (
    arrays
      .find(({ name }) => arrayRole(name).holds === 'samples')
      ?.shape.slice(1)
      .join() ?? null
  );
}
