import { constants, deflateSync, inflateSync } from 'node:zlib';
import { convertIndexedToRgb, type DecodedPng, decode } from 'fast-png';
import { requirePixels } from '../image.ts';
import { type Raster, type RenderedImage, type Rendering, render, WHITE } from '../raster.ts';
import { orientationOf, upright } from './orientation.ts';
import { deinterlaced } from './png-interlace.ts';

const SIGNATURE = Buffer.from('\x89PNG\r\n\x1a\n', 'latin1');
const HEADER_BYTES = 13;
/** A header can declare any size, so no more than this is allocated in advance. */
const MAX_CHUNK_BYTES = 2 ** 24;
const CHANNELS: Readonly<Record<number, number>> = { 0: 1, 2: 3, 3: 1, 4: 2, 6: 4 };

/** Decodes a PNG file. Throws an `Error` if the file is damaged. */
export function decodePng(content: Uint8Array, rendering: Rendering): RenderedImage {
  const chunks = chunksOf(content);
  const [header] = chunks.get('IHDR') ?? [];
  if (header?.length !== HEADER_BYTES) throw new Error('is truncated');
  const view = new DataView(header.buffer, header.byteOffset);
  const width = view.getUint32(0);
  const height = view.getUint32(4);
  requirePixels(width, height);
  const [depth = 0, type = 0, , , interlaced] = header.subarray(8);
  const channels = CHANNELS[type] ?? 0;
  const bytes = height * (1 + Math.ceil((width * depth * channels) / 8));
  let pixels = inflate(chunks.get('IDAT') ?? [], interlaced ? 2 * bytes + 64 : bytes);
  if (pixels.length < bytes) throw new Error('is truncated');
  if (interlaced === 1 && channels === 1 && [1, 2, 4].includes(depth)) {
    pixels = deinterlaced(pixels, width, height, depth, unfiltered);
    chunks.set('IHDR', [Uint8Array.from(header).with(-1, 0)]);
  }
  const raster = rasterOf(decode(rebuilt(chunks, pixels)));
  return upright(render(raster, rendering), orientationOf(chunks.get('eXIf')?.[0] ?? new Uint8Array()));
}

/**
 * Rebuilds a file from its inflated pixels, whose size was limited to stop decompression bombs. This also drops the
 * metadata that cameras and editors add.
 */
function rebuilt(chunks: ReadonlyMap<string, Uint8Array[]>, pixels: Uint8Array): Uint8Array {
  const needed = ['IHDR', 'PLTE', 'tRNS'].flatMap((name) =>
    (chunks.get(name) ?? []).map((data) => pngChunk(name, data)),
  );
  const plain = [SIGNATURE, ...needed, pngChunk('IDAT', deflateSync(pixels, { level: 0 }))];
  return Buffer.concat([...plain, pngChunk('IEND', new Uint8Array())]);
}

/** Undoes the filters of packed rows, which are those of an 8-bit gray image with one pixel per byte. */
function unfiltered(filtered: Uint8Array, line: number, rows: number): ArrayLike<number> {
  const header = Buffer.alloc(HEADER_BYTES);
  header.writeUint32BE(line);
  header.writeUint32BE(rows, 4);
  header.writeUint8(8, 8);
  return decode(rebuilt(new Map([['IHDR', [header]]]), filtered)).data;
}

/** Groups the contents of the chunks by chunk type. Stops at the first incomplete chunk. */
function chunksOf(content: Uint8Array): Map<string, Uint8Array[]> {
  const chunks = new Map<string, Uint8Array[]>();
  const view = new DataView(content.buffer, content.byteOffset, content.byteLength);
  for (let at = SIGNATURE.length; at + 8 <= content.length;) {
    const end = at + 8 + view.getUint32(at);
    const name = Buffer.from(content.subarray(at + 4, at + 8)).toString('latin1');
    if (name === 'IEND' || end > content.length) break;
    chunks.getOrInsert(name, []).push(content.subarray(at + 8, end));
    // Skip the checksum.
    at = end + 4;
  }
  return chunks;
}

/** Builds a chunk. Its checksum is left at zero, because the decoder does not verify it. */
export function pngChunk(name: string, data: Uint8Array): Uint8Array {
  const bytes = Buffer.alloc(12 + data.length);
  bytes.writeUint32BE(data.length);
  bytes.write(name, 4, 'latin1');
  bytes.set(data, 8);
  return bytes;
}

function inflate(packed: readonly Uint8Array[], maxOutputLength: number): Uint8Array {
  try {
    const chunkSize = Math.min(maxOutputLength + constants.Z_MIN_CHUNK, MAX_CHUNK_BYTES);
    return inflateSync(Buffer.concat(packed), { maxOutputLength, chunkSize });
  } catch {
    throw new Error('is damaged or truncated');
  }
}

/** Expands palettes and samples of fewer than eight bits. */
function rasterOf(png: DecodedPng): Raster {
  const { width, height, depth } = png;
  if (png.palette === undefined && depth >= 8) return { width, height, data: png.data, colorKey: png.transparency };
  return { width, height, data: convertIndexedToRgb({ ...png, palette: png.palette ?? grayPalette(depth) }) };
}

/** Returns the grayscale palette for a bit depth below 8. */
function grayPalette(depth: number): number[][] {
  const most = 2 ** depth - 1;
  return Array.from({ length: most + 1 }, (_, level) => Array(3).fill((level * WHITE) / most));
}
