import { Readable } from 'node:stream';
import yauzl from 'yauzl';
import { MurmurError } from '../../../src/support/errors.ts';
import type { Disk, LargeFile } from '../../../src/system/disk.ts';
import { fileChunks, openExisting, unreadable } from '../read-file.ts';
import { readNpy, readNpyHeader } from './npy.ts';
import { corrupt, elementBytes, isText, type NpyArray, type NpyHeader } from './npy-array.ts';

/** The maximum number of arrays in one file. Real data sets have far fewer. */
const MAX_ARRAYS = 256;

/** Deflate's maximum compression ratio. A zip directory that declares a higher one is wrong. */
const MAX_DEFLATE_RATIO = 1032;
/**
 * Limits that guard against decompression bombs. An array may have `always` samples (or elements), or `perByte` for
 * each byte of its file if that is more. Only nearly constant data compresses well enough to exceed them.
 */
const MAX_SAMPLES = { always: 2 ** 19, perByte: 4 };
const MAX_ELEMENTS = { always: 2 ** 23, perByte: 128 };
/** The sample axis plus up to eight dimensions per sample. */
const MAX_DIMENSIONS = 9;

/** An array whose header has been read, but not its elements. */
export interface StoredArray extends NpyHeader {
  /** The array's key in an .npz file, or the base name of an .npy file. */
  readonly name: string;
  /** Throws DATA_CORRUPT unless the file holds what the header claims, in a type that can be read. */
  validate(): void;
  /** Validates the array, then reads the samples with these ascending indices, or else all. */
  read(rows?: Uint32Array): Promise<NpyArray>;
}

/** Lists the arrays in an .npy or .npz file. Throws DATA_MISSING, DATA_CORRUPT. */
export async function openArrays(disk: Disk, path: string, name: string): Promise<StoredArray[]> {
  const file = await openExisting(disk, path);
  const [first, second] = file.size < 2 ? [] : file.read(0, 2);
  if (first !== 0x50 || second !== 0x4b)
    return [
      await storedArray({ name, file: path, bytes: file.size, fileBytes: file.size }, async () => fileChunks(file)),
    ];
  try {
    return await openZip(file);
  } catch (error) {
    if (error instanceof MurmurError || !(error instanceof Error)) throw error;
    const problem = `the archive cannot be unpacked (${error.message})`;
    throw unreadable(path, 'zip', problem, 'save it again with numpy.savez');
  }
}

async function openZip(file: LargeFile): Promise<StoredArray[]> {
  const zip = await yauzl.fromRandomAccessReaderPromise(new FileReader(file), file.size, { autoClose: false });
  const arrays: StoredArray[] = [];
  for await (const entry of zip.eachEntry()) {
    if (!entry.fileName.endsWith('.npy')) continue;
    if (arrays.length === MAX_ARRAYS) {
      const hint = 'save only the samples and their targets, each as one array';
      throw corrupt(file.path, 'arrays', `the file has more than the limit of ${MAX_ARRAYS} arrays`, hint);
    }
    const name = entry.fileName.slice(0, -'.npy'.length);
    const stored = { name, file: `${file.path}/${name}`, bytes: entry.uncompressedSize, fileBytes: file.size };
    arrays.push(await storedArray(stored, () => zip.openReadStreamPromise(entry)));
  }
  return arrays;
}

/** @param bytes the uncompressed size of the array, including its header */
async function storedArray(
  { name, file, bytes, fileBytes }: { name: string; file: string; bytes: number; fileBytes: number },
  open: () => Promise<AsyncIterable<Uint8Array> | Iterable<Uint8Array>>,
): Promise<StoredArray> {
  const { header, headerBytes } = await readNpyHeader(file, await open());
  const validate = () => validateHeader(file, header, bytes - headerBytes, fileBytes);
  const read = async (rows?: Uint32Array) => {
    validate();
    return readNpy(file, await open(), rows);
  };
  return { ...header, name, validate, read };
}

/** Checks that the time and memory needed to read an array are proportional to the size of its file. */
function validateHeader(file: string, { shape, type }: NpyHeader, dataBytes: number, fileBytes: number): void {
  const width = elementBytes(file, type);
  if (shape.length > MAX_DIMENSIONS) {
    throw corrupt(file, 'shape', `the array has ${shape.length} dimensions, but the limit is ${MAX_DIMENSIONS}`);
  }
  if (shape.slice(1).includes(0)) throw corrupt(file, 'shape', `the shape ${shape.join('x')} has empty samples`);
  const elements = shape.reduce((product, side) => product * side, 1);
  const present = Math.floor(Math.min(dataBytes, fileBytes * MAX_DEFLATE_RATIO) / width);
  if (present < elements) {
    throw corrupt(file, 'elements', `the file holds ${present} values, but its shape needs ${elements}`);
  }
  const samples = isText(type) ? elements : (shape[0] ?? 1);
  const exceeds = (count: number, { always, perByte }: typeof MAX_SAMPLES) =>
    count > Math.max(always, perByte * fileBytes);
  if (!exceeds(samples, MAX_SAMPLES) && !exceeds(elements, MAX_ELEMENTS)) return;
  const problem = `${shape.join('x')} is too large for a compressed file of ${fileBytes} bytes`;
  throw corrupt(file, 'shape', problem, 'if the array really is that large, save it uncompressed with numpy.savez');
}

/** Adapts a `LargeFile` to yauzl's random access interface. */
class FileReader extends yauzl.RandomAccessReader {
  readonly #file: LargeFile;

  constructor(file: LargeFile) {
    super();
    this.#file = file;
  }

  override _readStreamForRange(start: number, end: number): Readable {
    return Readable.from(fileChunks(this.#file, start, end));
  }
}
