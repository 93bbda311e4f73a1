import { basename, join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { entriesSync } from 'tar';
import { MurmurError } from '../../../src/support/errors.ts';
import type { PublishedFile } from '../../../src/system/download.ts';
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
  const contents = unpack(archive.name, packed, most);
  for (const member of lacking) {
    const content = contents.get(member.name);
    if (!content || !matches(content, member)) {
      throw corrupt(archive.name, member.name, 'this member is missing or has the wrong checksum');
    }
    await components.disk.replace(join(folder, member.name), content);
  }
}

/** Returns the regular files of a gzipped tar archive by their base names. */
function unpack(file: string, packed: Uint8Array, maxOutputLength: number): Map<string, Uint8Array> {
  try {
    const entries = Iterator.from(entriesSync(gunzipSync(packed, { maxOutputLength }), { strict: true }));
    return new Map(entries.filter(({ type }) => type === 'File').map((entry) => [basename(entry.path), entry.bytes()]));
  } catch (error) {
    throw corrupt(
      file,
      'content',
      `the archive cannot be unpacked (${error instanceof Error ? error.message : error})`,
    );
  }
}

function corrupt(file: string, field: string, problem: string): MurmurError {
  return new MurmurError({ code: 'DATA_CORRUPT', file, field, problem, hint: 'download the file again' });
}
