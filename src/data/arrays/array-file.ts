import { Readable } from 'node:stream';
import yauzl from 'yauzl';
import type { Disk, LargeFile } from '../../support/disk.ts';
import { MurmurError } from '../../support/errors.ts';
import { filePieces } from '../file-pieces.ts';
import { readNpy, readNpyHeader } from './npy.ts';
import { corrupt, elementBytes, isText, type NpyArray, type NpyHeader } from './npy-array.ts';

/** Arrays of one file: more than any data set has, and few enough to look at each. */
const MAX_ARRAYS = 256;

/** Deflate cannot compress more than this, whatever a zip file's directory claims. */
const MAX_DEFLATE_RATIO = 1032;
/** An array may `always` have so many, and more in proportion to its file's bytes. Only nearly constant data compresses better. */
const MAX_SAMPLES = { always: 2 ** 19, perByte: 4 };
const MAX_ELEMENTS = { always: 2 ** 23, perByte: 128 };
/** One for the samples, and eight for a sample. */
const MAX_DIMENSIONS = 9;

/** An array whose numbers have not been read. */
export interface StoredArray extends NpyHeader {
  /** As its file calls it. */
  readonly name: string;
  /** Throws DATA_CORRUPT unless the file holds what the header claims, in a type that can be read. */
  validate(): void;
  /** Validates the array, then reads the first `count` samples. */
  read(count: number): Promise<NpyArray>;
}

/** The arrays of a file of NumPy's: one of `numpy.save`, or those of `numpy.savez`. Throws DATA_MISSING, DATA_CORRUPT. */
export async function openArrays(disk: Disk, path: string, name: string): Promise<StoredArray[]> {
  const file = await disk.open(path);
  if (file === null)
    throw new MurmurError({ code: 'DATA_MISSING', field: 'data.path', path, hint: 'put the file back' });
  const [first, second] = file.size < 2 ? [] : file.read(0, 2);
  if (first !== 0x50 || second !== 0x4b)
    return [
      await storedArray({ name, file: path, bytes: file.size, fileBytes: file.size }, async () => filePieces(file)),
    ];
  try {
    return await openZip(file);
  } catch (error) {
    if (error instanceof MurmurError || !(error instanceof Error)) throw error;
    const problem = `cannot be unpacked (${error.message})`;
    throw new MurmurError({
      code: 'DATA_CORRUPT',
      file: path,
      field: 'zip',
      problem,
      hint: 'save it again with numpy.savez',
    });
  }
}

async function openZip(file: LargeFile): Promise<StoredArray[]> {
  const zip = await yauzl.fromRandomAccessReaderPromise(new FileReader(file), file.size, { autoClose: false });
  const arrays: StoredArray[] = [];
  for await (const entry of zip.eachEntry()) {
    if (!entry.fileName.endsWith('.npy')) continue;
    if (arrays.length === MAX_ARRAYS) break;
    const name = entry.fileName.slice(0, -'.npy'.length);
    const stored = { name, file: `${file.path}/${name}`, bytes: entry.uncompressedSize, fileBytes: file.size };
    arrays.push(await storedArray(stored, () => zip.openReadStreamPromise(entry)));
  }
  return arrays;
}

/** @param bytes of the array with its header, uncompressed */
async function storedArray(
  { name, file, bytes, fileBytes }: { name: string; file: string; bytes: number; fileBytes: number },
  open: () => Promise<AsyncIterable<Uint8Array> | Iterable<Uint8Array>>,
): Promise<StoredArray> {
  const { header, headerBytes } = await readNpyHeader(file, await open());
  const validate = () => validateHeader(file, header, bytes - headerBytes, fileBytes);
  const read = async (count: number) => {
    validate();
    return readNpy(file, await open(), () => count);
  };
  return { ...header, name, validate, read };
}

/** Makes sure that the time and memory that an array takes are in proportion to its file. */
function validateHeader(file: string, { shape, type }: NpyHeader, dataBytes: number, fileBytes: number): void {
  const width = elementBytes(file, type);
  if (shape.length > MAX_DIMENSIONS) {
    throw corrupt(file, 'shape', `has ${shape.length} dimensions, but the limit is ${MAX_DIMENSIONS}`);
  }
  if (shape.slice(1).includes(0)) throw corrupt(file, 'shape', `is ${shape.join('x')}, so its samples are empty`);
  const elements = shape.reduce((product, side) => product * side, 1);
  const present = Math.floor(Math.min(dataBytes, fileBytes * MAX_DEFLATE_RATIO) / width);
  if (present < elements) throw corrupt(file, 'elements', `are ${present} where the shape has ${elements}`);
  const samples = isText(type) ? elements : (shape[0] ?? 1);
  const exceeds = (count: number, { always, perByte }: typeof MAX_SAMPLES) =>
    count > Math.max(always, perByte * fileBytes);
  if (!exceeds(samples, MAX_SAMPLES) && !exceeds(elements, MAX_ELEMENTS)) return;
  const problem = `${shape.join('x')} is too large for a compressed file of ${fileBytes} bytes`;
  throw corrupt(file, 'shape', problem, 'if the array really is that large, save it uncompressed with numpy.savez');
}

/** Gives yauzl the parts of a file that it asks for. */
class FileReader extends yauzl.RandomAccessReader {
  readonly #file: LargeFile;

  constructor(file: LargeFile) {
    super();
    this.#file = file;
  }

  override _readStreamForRange(start: number, end: number): Readable {
    return Readable.from(filePieces(this.#file, start, end));
  }
}
