import { join } from 'node:path';
import type { PublishedFile } from '../../../src/system/download.ts';
import { unreadable } from '../read-file.ts';
import { type DownloadComponents, type DownloadOptions, fetchFromAny, isPresent, matches } from './download.ts';

/** A published archive and the files to extract from it. */
export interface PublishedArchive {
  readonly archive: PublishedFile;
  readonly members: readonly PublishedFile[];
}

/** The allowance for an archive's headers and other files. CIFAR-10's archive has two small text files. */
const MAX_OTHER_BYTES = 2 ** 20;

/**
 * Downloads an archive and extracts the members that are missing or damaged in `folder`. The archive is unpacked in
 * memory, which takes twice its size, and is not saved.
 *
 * @throws DATA_MISSING if no mirror serves the archive, DATA_CORRUPT if its checksum is wrong
 */
export async function downloadArchive(
  components: DownloadComponents,
  { archive, members }: PublishedArchive,
  folder: string,
  options: DownloadOptions,
): Promise<void> {
  const lacking: PublishedFile[] = [];
  for (const member of members) {
    if (!(await isPresent(components.disk, join(folder, member.name), member))) lacking.push(member);
  }
  if (lacking.length === 0) return;
  const packed = await fetchFromAny(components, archive, join(folder, archive.name), options);
  if (packed === null) return;
  const most = members.reduce((sum, { bytes }) => sum + bytes, MAX_OTHER_BYTES);
  // Imported lazily, because most commands unpack nothing.
  const { readTar } = await import('./tar.ts');
  const contents = readTar(archive.name, packed, most);
  for (const member of lacking) {
    const content = contents.get(member.name);
    if (!content || !matches(content, member)) {
      const problem = 'this member is missing or has the wrong checksum';
      throw unreadable(archive.name, member.name, problem, 'download the file again');
    }
    await components.disk.replace(join(folder, member.name), content);
  }
}
