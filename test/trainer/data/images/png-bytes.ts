import { deflateSync } from 'node:zlib';
import { pngChunk } from '../../../../trainer/data/images/decoders/png.ts';

interface Layout {
  readonly width: number;
  readonly height: number;
  /** Bits per channel. */
  readonly depth: number;
  /** The PNG color type: 0 gray, 2 RGB, 3 palette, 4 gray with alpha, 6 RGB with alpha. */
  readonly type: number;
  /** Whether the rows are those of the seven passes of Adam7. */
  readonly isInterlaced?: boolean;
}

/** A PNG file with these bytes as its rows, and other chunks before them. */
export function pngBytes(
  { width, height, depth, type, isInterlaced = false }: Layout,
  rows: readonly (readonly number[])[],
  chunks: Readonly<Record<string, readonly number[]>> = {},
): Buffer {
  const header = Buffer.alloc(13);
  header.writeUint32BE(width);
  header.writeUint32BE(height, 4);
  header.set([depth, type, 0, 0, Number(isInterlaced)], 8);
  return Buffer.concat([
    Buffer.from('\x89PNG\r\n\x1a\n', 'latin1'),
    pngChunk('IHDR', header),
    ...Object.entries(chunks).map(([name, data]) => pngChunk(name, Uint8Array.from(data))),
    // Each row begins with the number of its filter; 0 is none.
    pngChunk('IDAT', deflateSync(Uint8Array.from(rows.flatMap((row) => [0, ...row])))),
    pngChunk('IEND', new Uint8Array()),
  ]);
}
