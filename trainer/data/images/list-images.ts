import { configError } from '../../../src/support/errors.ts';
import type { SourceContext } from '../data-source.ts';
import { findRecordSplits } from '../discovery/find-files.ts';
import { folderTree } from '../discovery/folder-tree.ts';
import { nullOnFailure } from '../read-file.ts';
import type { RecordFile } from '../records/records.ts';
import type { Splits } from '../tables/table-files.ts';
import { hasImages, type ImageListing, listImageFolder } from './image-folder.ts';
import { findImageColumn, findMetadata, openImageTable, splitOfFolder } from './image-metadata.ts';
import { imageRecords } from './image-records.ts';
import { findLabelColumn } from './label-column.ts';

type Place = Pick<SourceContext, 'disk' | 'place' | 'findFiles'>;

/**
 * Lists a data set's images and classes, from a table with an image column or else from class folders.
 *
 * @throws DATA_MISSING, DATA_CORRUPT, CONFIG_INVALID
 */
export async function listImages(where: Place, target: string | undefined): Promise<ImageListing> {
  const { disk, place, findFiles } = where;
  const hasFiles = hasImages((await folderTree(disk, place))?.files ?? []);
  // Ignore unreadable annotation files if there are class folders.
  const table = await findImageTable(where).catch((error) => (hasFiles ? null : Promise.reject(error)));
  if (table === null) {
    const listed = await listImageFolder(disk, (await findFiles()).folder);
    if (target === undefined) return listed;
    const problem = `a target column does not apply, because the classes of ${place} come from its folder names`;
    throw configError('data.target', problem, 'remove it');
  }
  if (hasFiles && target === undefined && findLabelColumn(table.first, target) === null) {
    const listed = await classFolders(where);
    if (listed !== null) return listed;
  }
  return imageRecords(disk, table.splits, target);
}

async function findImageTable({ disk, place }: Place): Promise<{ splits: Splits; first: RecordFile } | null> {
  for (const find of [() => findMetadata(disk, place), () => findRecordSplits(disk, place, 'data.path')]) {
    const splits = await find();
    if (splits === null) continue;
    const first = await openImageTable(disk, splits.train[0]!);
    if (findImageColumn(first) !== undefined) return { splits, first };
  }
  return null;
}

/**
 * The fallback for metadata without labels, such as captions. Returns the folders if they are classes and not splits.
 */
async function classFolders({ disk, place }: Place): Promise<ImageListing | null> {
  const listed = await nullOnFailure(listImageFolder(disk, place), 'DATA_MISSING');
  return listed !== null && listed.classes.filter((name) => splitOfFolder(name) === null).length > 1 ? listed : null;
}
