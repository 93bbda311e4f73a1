/** A JPEG file without the metadata and stray bytes that decoders reject. */
export interface NormalizedJpeg {
  readonly content: Uint8Array;
  readonly width: number;
  readonly height: number;
  /** 1 for grayscale, 3 for color, 4 for CMYK and YCCK. */
  readonly components: number;
  /** Empty if the file has no EXIF block. */
  readonly exif: Uint8Array;
  /** Whether the original has its end marker. If not, it may be truncated. */
  readonly isTerminated: boolean;
}

const SOI = 0xd8;
const EOI = 0xd9;
const SOS = 0xda;
const APP0 = 0xe0;
const APP1 = 0xe1;
const APP14 = 0xee;
/** Huffman tables, arithmetic conditioning, quantization tables and the restart interval. */
const TABLES = [0xc4, 0xcc, 0xdb, 0xdd];
/** Progressive files have about ten scans. Each one costs a pass over the whole image, however short it is. */
const MAX_SCANS = 100;
const JFIF = Buffer.from('\xff\xe0\0\x10JFIF\0\x01\x01\0\0\x01\0\x01\0\0', 'latin1');

export const DAMAGED_JPEG = 'is a JPEG file that is damaged, truncated or not 8-bit';

/** Rebuilds a file from the segments that define its pixels. Throws if it has no frame or no scan. */
export function normalizeJpeg(original: Uint8Array): NormalizedJpeg {
  const file = Buffer.from(original.buffer, original.byteOffset, original.length);
  const body = Buffer.alloc(file.length);
  let length = 0;
  let frame: Buffer | undefined;
  let exif: Buffer | undefined;
  let transform: number | undefined;
  let isJfif = false;
  let scans = 0;
  let at = nextMarker(file, 2);
  while (at + 4 <= file.length && file[at + 1] !== EOI) {
    const marker = file[at + 1]!;
    const end = at + 2 + (marker === SOI ? 0 : Math.max(2, file.readUInt16BE(at + 2)));
    const next = nextMarker(file, end);
    const data = file.subarray(at + 4, end);
    if (marker === SOS) {
      scans++;
      length += file.copy(body, length, at, next);
    } else if (TABLES.includes(marker)) length += file.copy(body, length, at, end);
    else if (marker >= 0xc0 && marker <= 0xcf) {
      if (frame !== undefined) throw new Error(DAMAGED_JPEG);
      frame = data;
      length += file.copy(body, length, at, end);
    } else if (marker === APP0) isJfif ||= startsWith(data, 'JFIF\0');
    else if (marker === APP1 && startsWith(data, 'Exif\0\0')) exif ??= data.subarray(6);
    else if (marker === APP14 && startsWith(data, 'Adobe')) transform = data[11];
    at = next;
  }
  if (frame === undefined || frame.length < 6 || frame[0] !== 8 || scans === 0) throw new Error(DAMAGED_JPEG);
  if (scans > MAX_SCANS) throw new Error(`is a JPEG file with ${scans} scans, but the limit is ${MAX_SCANS}`);
  const components = frame[5]!;
  const colorSpace = colorSpaceSegment(components, isJfif, transform);
  return {
    content: Buffer.concat([Buffer.of(0xff, SOI), colorSpace, body.subarray(0, length), Buffer.of(0xff, EOI)]),
    width: frame.readUInt16BE(3),
    height: frame.readUInt16BE(1),
    components,
    exif: exif ?? new Uint8Array(),
    isTerminated: file[at + 1] === EOI,
  };
}

/** Returns the offset of the next marker, or the file length. Skips stuffed bytes, fill bytes and restart markers. */
function nextMarker(file: Buffer, from: number): number {
  for (let at = file.indexOf(0xff, from); at !== -1; at = file.indexOf(0xff, at + 1)) {
    const code = file[at + 1] ?? 0;
    if (code >= 0xc0 && code !== 0xff && (code < 0xd0 || code > 0xd7)) return at;
  }
  return file.length;
}

/** Builds a well-formed segment that declares the color space that libjpeg would infer from the original segments. */
function colorSpaceSegment(components: number, isJfif: boolean, transform: number | undefined): Uint8Array {
  if (components === 4) return adobeSegment(transform ? 2 : 0);
  if (isJfif) return JFIF;
  return transform === undefined ? new Uint8Array() : adobeSegment(transform ? 1 : 0);
}

function adobeSegment(transform: number): Uint8Array {
  return Buffer.of(0xff, APP14, 0, 14, ...Buffer.from('Adobe'), 0, 100, 0, 0, 0, 0, transform);
}

function startsWith(data: Buffer, text: string): boolean {
  return data.toString('latin1', 0, text.length) === text;
}
