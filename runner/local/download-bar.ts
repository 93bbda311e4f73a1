import { printable, writeStyled } from '../../src/support/printable.ts';
import type { ProgressOutput } from './progress-output.ts';

const WIDTH = 30;

/**
 * Shows a progress bar for each downloaded file: redrawn in place on a terminal, and one line per file otherwise. An
 * unfinished bar is ended with a newline.
 */
export async function showDownloads(
  output: ProgressOutput,
  download: (onProgress: (file: string, bytes: number, total: number) => void) => Promise<void>,
): Promise<void> {
  let halfDrawn = false;
  const draw = (file: string, bytes: number, total: number) => {
    const done = bytes >= total;
    if (!output.isTTY && !done) return;
    const filled = Math.round((WIDTH * bytes) / total);
    const bar = `${'#'.repeat(filled)}${'.'.repeat(WIDTH - filled)}`;
    const line = `downloading ${printable(file)}  ${bar}  ${Math.floor((100 * bytes) / total)} %`;
    writeStyled(output, output.isTTY ? `\r${line}${done ? '\n' : ''}` : `${line}\n`);
    halfDrawn = !done;
  };
  try {
    await download(draw);
  } finally {
    if (halfDrawn) output.write('\n');
  }
}
