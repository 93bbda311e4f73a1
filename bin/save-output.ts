import { type FileContent, saveFiles } from '../src/system/save-files.ts';
import { printNotice } from './output.ts';

/**
 * Writes the files that `--out` names, and says where the previous ones are. Throws CONFIG_INVALID.
 *
 * @param inputs The files that the command has read.
 */
export async function saveOutput(
  files: readonly (readonly [path: string, content: FileContent])[],
  inputs: readonly string[] = [],
): Promise<void> {
  const backup = await saveFiles(files, { field: '--out', inputs });
  if (backup === null) return;
  printNotice(`backed up the previous ${files.length === 1 ? `${files[0]![0]} as` : 'files in'} ${backup}`);
}
