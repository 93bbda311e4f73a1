import type { Readable } from 'node:stream';
import { stripVTControlCharacters } from 'node:util';

/** A longer line is printed in parts, so that output without line breaks takes bounded memory. */
const MAX_LINE_LENGTH = 1 << 16;

export interface TextOutput {
  write(text: string): unknown;
}

/**
 * Copies `input` to `output` line by line, as plain text with a prefix. Several processes share the terminal, so a line
 * that is redrawn with carriage returns, such as a progress bar, is printed only in its final state.
 */
export function prefixLines(input: Readable, prefix: string, output: TextOutput): void {
  let pending = '';
  const print = (line: string) => output.write(`${prefix}${stripVTControlCharacters(line).replace(/\r$/, '')}\n`);
  const flush = () => {
    if (pending !== '') print(pending);
    pending = '';
  };
  input.setEncoding('utf8').on('close', flush);
  input.on('data', (text: string) => {
    const lines = (pending + text).split('\n').map(lastDrawn);
    pending = lines.pop()!;
    for (const line of lines) print(line);
    if (pending.length > MAX_LINE_LENGTH) flush();
  });
}

/** Drops the text that was overwritten. A trailing carriage return is kept, because more text may follow it. */
function lastDrawn(line: string): string {
  const drawn = line.split('\r').findLast((part) => part !== '') ?? '';
  return line.endsWith('\r') ? `${drawn}\r` : drawn;
}
