import { nonnegativeMaximum } from '../../src/kernels/standardize.ts';
import type { Disk } from '../../src/system/disk.ts';
import type { Numbers } from '../data/arrays/npy-array.ts';
import { MAX_IDX_BYTES, parseIdx } from '../data/builtin/idx.ts';
import { unreadable } from '../data/read-file.ts';
import { POINT } from '../data/tables/cells.ts';
import { openShards } from '../data/tables/open-rows.ts';
import { labelColumnOfImages } from '../data/tables/pixel-table.ts';
import { readColumns } from '../data/tables/read-columns.ts';
import { targetReader } from '../data/tables/table-target.ts';
import type { Usage } from '../formats/mur/usage.ts';
import { elementCount } from '../models/layers/layer.ts';
import { arrayTargets, openSampleArray } from './array-samples.ts';
import { type ImageInput, pixelWriter, whiteLevel } from './pixel-writer.ts';
import { withRowIds } from './row-ids.ts';
import { type InputSamples, type RawSamples, splitSamples } from './samples.ts';

const LABEL_NAMES = /^(label|target|class|y|digit)$/i;
const BRIGHTEST = 255;

/** Decoded images. */
interface Pixels {
  readonly file: string;
  readonly images: RawSamples;
  /** The shape of one image. */
  readonly shape: readonly number[];
  readonly right: InputSamples['right'];
  readonly notes: readonly string[];
}

/** Opens images in a NumPy file. */
export async function pixelsInArray(usage: Usage, input: ImageInput, path: string, disk: Disk): Promise<InputSamples> {
  const { samples, targets, notes } = await openSampleArray(path, disk, input.shape);
  const { shape, values } = samples;
  const right = arrayTargets(targets, usage);
  return samplesOfPixels(input, {
    file: path,
    images: splitSamples(values as Numbers, elementCount(input.shape)),
    shape: shape.slice(1),
    right,
    notes,
  });
}

/** Opens images in an IDX file. */
export async function pixelsInIdx(input: ImageInput, path: string, disk: Disk): Promise<InputSamples> {
  const { shape, bytes } = parseIdx(path, (await disk.read(path, MAX_IDX_BYTES))!, 3);
  const images = splitSamples(bytes, elementCount(input.shape));
  return samplesOfPixels(input, { file: path, images, shape: shape.slice(1), right: () => null, notes: [] });
}

/** Opens images in a table with one column per pixel and an optional label column. */
export async function pixelsInTable(
  usage: Usage,
  input: ImageInput,
  files: readonly string[],
  disk: Disk,
): Promise<InputSamples> {
  const path = files[0]!;
  const { rows, ids } = withRowIds(await openShards(disk, files), () => false);
  const size = input.shape.reduce((product, side) => product * side, 1);
  const table = await readColumns(path, rows);
  const { names, headed, head } = rows;
  const labelAt = headed ? names.findIndex((name) => LABEL_NAMES.test(name)) : (labelColumnOfImages(head) ?? -1);
  const rowIds = ids();
  const isPixel = (name: string, at: number) =>
    at !== labelAt && name !== rowIds?.name && !rows.indexColumns?.includes(at);
  const pixels = table.columns.filter(({ name }, at) => isPixel(name, at));
  if (pixels.length !== size) {
    const problem = `the table has ${names.length} columns, but the model expects images of ${input.shape.join(' x ')}`;
    throw unreadable(path, 'columns', problem, `provide one column for each of the ${size} pixels, or pass PNG files`);
  }
  const { length: count } = table.rows;
  const values = new Float32Array(count * size);
  for (const [at, column] of pixels.entries()) {
    const numberIn = column.numbers(POINT);
    for (let row = 0; row < count; row++) values[row * size + at] = numberIn(row);
  }
  const blank = new Set<number>();
  for (let row = 0; row < count; row++) {
    const sample = values.subarray(row * size, (row + 1) * size);
    if (!sample.every(Number.isNaN)) continue;
    blank.add(row);
    sample.fill(0);
  }
  const label = table.columns[labelAt];
  const classes = [...(usage.preparation.outputs ?? [])];
  const placeIn = label && targetReader(table, label, { classes, scale: null });
  const right = (row: number) => (placeIn && placeIn(row) >= 0 ? [placeIn(row)] : null);
  const notes = [
    ...rows.notes,
    ...(blank.size > 0 ? [`skipped ${blank.size} empty ${blank.size === 1 ? 'row' : 'rows'}`] : []),
  ];
  const samples = samplesOfPixels(input, {
    file: path,
    images: splitSamples(values, size),
    shape: [size],
    right,
    notes,
  });
  return { ...samples, ids: rowIds, read: (row, into, offset) => !blank.has(row) && samples.read(row, into, offset) };
}

/** Returns samples from decoded images. Throws DATA_CORRUPT if their shape or range does not fit the model. */
export function samplesOfPixels(input: ImageInput, { file, images, shape, right, notes }: Pixels): InputSamples {
  const [height, width, channels] = input.shape;
  const size = height * width * channels;
  const fits = [[height, width, channels], [size], ...(channels === 1 ? [[height, width]] : [])];
  const isPlanar = shape.join() === [channels, height, width].join();
  if (!isPlanar && !fits.some((each) => each.join() === shape.join())) {
    const problem = `the images are ${shape.join(' x ')}, but the model expects ${input.shape.join(' x ')}`;
    throw unreadable(file, 'images', problem, 'resize them, or pass PNG files, which are resized automatically');
  }
  const write = pixelWriter(input, whiteLevel(brightestPixel(file, images)), isPlanar && channels > 1);
  return {
    count: images.count,
    name: (index) => `${index + 1}`,
    read(index, into, offset) {
      write(images.valuesOf(index), 0, into, offset);
      return true;
    },
    right,
    notes,
  };
}

/** Throws DATA_CORRUPT if a pixel is out of range. */
function brightestPixel(file: string, images: RawSamples): number {
  let brightest = 0;
  for (let index = 0; index < images.count; index++) {
    const value = nonnegativeMaximum(images.valuesOf(index));
    if (!(value >= 0 && value <= BRIGHTEST)) {
      const hint = `scale the pixels from 0 (black) to either 1 or ${BRIGHTEST} (white)`;
      throw unreadable(file, 'pixels', `the value ${value} is out of range`, hint);
    }
    brightest = Math.max(brightest, value);
  }
  return brightest;
}
