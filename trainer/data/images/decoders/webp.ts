import { createRequire } from 'node:module';
import webpModule from '@jsquash/webp/codec/dec/webp_dec.js';
import { nodeDisk } from '../../../../src/system/disk.ts';
import { requirePixels } from '../image.ts';
import { type Raster, type RenderedImage, type Rendering, render } from '../raster.ts';
import { orientationOf, upright } from './orientation.ts';

/** The part of libwebp that is used. */
interface Decoder {
  decode(content: Uint8Array): Raster | null;
}

const MAX_WASM_BYTES = 2 ** 24;
const RIFF_HEADER_BYTES = 12;
/** The first chunk has the image size within this many bytes, whatever its type. */
const SIZE_BYTES = 10;
const DAMAGED = 'is a damaged or truncated WebP file';

let decoder: Promise<Decoder> | undefined;

/** Compiles the WebAssembly once, so that decoding is synchronous. */
export async function webpDecoder(): Promise<(content: Uint8Array, rendering: Rendering) => RenderedImage> {
  decoder ??= createDecoder();
  const ready = await decoder;
  return (content, rendering) => decodeWebp(ready, content, rendering);
}

async function createDecoder(): Promise<Decoder> {
  const path = createRequire(import.meta.url).resolve('@jsquash/webp/codec/dec/webp_dec.wasm');
  const load = webpModule as unknown as (options: object) => Promise<Decoder>;
  return load({
    wasmBinary: await nodeDisk.read(path, MAX_WASM_BYTES),
    locateFile: () => path,
    print() {},
    printErr() {},
  });
}

function decodeWebp(decoder: Decoder, content: Uint8Array, rendering: Rendering): RenderedImage {
  const chunks = chunksOf(Buffer.from(content.buffer, content.byteOffset, content.length));
  if (chunks.has('ANIM')) throw new Error('is an animated WebP file, which must be converted to a still image');
  requirePixels(...sizeOf(chunks));
  const raster = decoder.decode(content);
  if (raster === null) throw new Error(DAMAGED);
  const exif = chunks.get('EXIF') ?? Buffer.alloc(0);
  // Some writers keep the "Exif" prefix that the block has in JPEG files.
  const orientation = orientationOf(exif.toString('latin1', 0, 4) === 'Exif' ? exif.subarray(6) : exif);
  return upright(render(raster, rendering), orientation);
}

/** Returns the first chunk of each relevant type, in file order. */
function chunksOf(file: Buffer): Map<string, Buffer> {
  const chunks = new Map<string, Buffer>();
  for (let at = RIFF_HEADER_BYTES; at + 8 <= file.length;) {
    const name = file.toString('latin1', at, at + 4);
    const length = file.readUInt32LE(at + 4);
    if (/^(VP8[ LX]|ANIM|EXIF)$/.test(name) && !chunks.has(name))
      chunks.set(name, file.subarray(at + 8, at + 8 + length));
    at += 8 + length + (length % 2);
  }
  return chunks;
}

/** Reads the image size, so that it can be checked before the library allocates memory for it. */
function sizeOf(chunks: ReadonlyMap<string, Buffer>): [width: number, height: number] {
  const [name, chunk] = [...chunks][0] ?? [];
  if (chunk === undefined) throw new Error(DAMAGED);
  const header = Buffer.concat([chunk], SIZE_BYTES);
  if (name === 'VP8X') return [header.readUIntLE(4, 3) + 1, header.readUIntLE(7, 3) + 1];
  if (name === 'VP8 ') return [header.readUInt16LE(6) & 0x3fff, header.readUInt16LE(8) & 0x3fff];
  if (name !== 'VP8L') throw new Error(DAMAGED);
  const bits = header.readUInt32LE(1);
  return [(bits & 0x3fff) + 1, ((bits >>> 14) & 0x3fff) + 1];
}
