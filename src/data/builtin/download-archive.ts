import { basename, join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import type { PublishedFile } from '../../support/download.ts';
import { MurmurError } from '../../support/errors.ts';
import { type DownloadComponents, type DownloadOptions, fetchFromAny, isPresent, matches } from './download.ts';
import { readTar } from './tar.ts';

/** An archive as published, and the files in it that are wanted. */
export interface PublishedArchive {
  readonly archive: PublishedFile;
  readonly members: readonly PublishedFile[];
}

/** What an archive may hold beside its wanted members, headers included: CIFAR-10's has two small texts. */
const MAX_OTHER_BYTES = 2 ** 20;

/**
 * Fills `folder` with the members that it lacks or holds damaged, from the archive that they are published in. The archive
 * is unpacked in memory, twice its size, and not kept.
 *
 * @throws DATA_MISSING where no mirror gives the archive, DATA_CORRUPT where one gives other bytes than were published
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
  const contents = new Map<string, Uint8Array>();
  for (const [path, content] of readTar(archive.name, unpack(archive.name, packed, most))) {
    contents.set(basename(path), content);
  }
  for (const member of lacking) {
    const content = contents.get(member.name);
    if (!content || !matches(content, member)) throw corrupt(archive.name, member.name, 'is not in it as published');
    await components.disk.replace(join(folder, member.name), content);
  }
}

function unpack(file: string, packed: Uint8Array, maxOutputLength: number): Uint8Array {
  try {
    return gunzipSync(packed, { maxOutputLength });
  } catch (error) {
    throw corrupt(file, 'gzip', `cannot be unpacked (${error instanceof Error ? error.message : error})`);
  }
}

function corrupt(file: string, field: string, problem: string): MurmurError {
  return new MurmurError({ code: 'DATA_CORRUPT', file, field, problem, hint: 'fetch the file again from its source' });
}
