import { join } from 'node:path';
import type { FoundFile } from './folder-tree.ts';

/** A common data format that is not supported, and how to convert it. */
interface UnsupportedFormat {
  readonly names: RegExp;
  readonly description: string;
  readonly hint: string;
}

const asArrays = 'save the arrays with numpy.savez and set data.kind=arrays';
const unpack = 'unpack them first';

/** The first match is reported, so specific data sets come before general formats. */
const unsupportedFormats: readonly UnsupportedFormat[] = [
  {
    names: /^(data_batch_\d|test_batch)$/i,
    description: "CIFAR-10's Python version",
    hint: 'download and unpack the binary version, cifar-10-binary.tar.gz',
  },
  {
    names: /^(data_batch_\d|test_batch)\.mat$/i,
    description: "CIFAR-10's MATLAB version",
    hint: 'download and unpack the binary version, cifar-10-binary.tar.gz',
  },
  {
    names: /^(cifar-?100.*|meta)$/i,
    description: "CIFAR-100's Python version",
    hint: 'download and unpack the binary version, cifar-100-binary.tar.gz',
  },
  {
    names: /\.(xls|xlsb|ods|numbers)$/i,
    description: 'a workbook that is not .xlsx',
    hint: 'save the sheet as CSV or .xlsx',
  },
  {
    names: /\.(sav|dta|sas7bdat|xpt|rds|rdata|rda|arff|db|sqlite3?|duckdb|orc|avro)$/i,
    description: 'a database or a statistics package file',
    hint: 'export the table as CSV or Parquet',
  },
  { names: /\.(pdf|docx?|odt|rtf|epub)$/i, description: 'formatted documents', hint: 'save their text as .txt files' },
  { names: /\.(zip|tar|tgz|gz|xz|bz2|zst|7z|rar)$/i, description: 'compressed archives', hint: unpack },
  {
    names: /\.(png|jpe?g|bmp|gif|webp|tiff?|pgm|ppm)$/i,
    description: 'image files',
    hint: 'put PNG, JPEG, WebP or BMP files in one folder per class and set data.kind=images',
  },
  { names: /\.mur$/i, description: 'a trained model', hint: 'pass a data set, or look at it with murmur inspect' },
  { names: /\.(arrow|feather)$/i, description: 'Arrow files', hint: 'save them as Parquet, and set data.kind=table' },
  { names: /\.(pt|pth|pkl|pickle)$/i, description: 'Python pickle files', hint: asArrays },
  { names: /\.(mat|h5|hdf5)$/i, description: 'MATLAB or HDF5 files', hint: asArrays },
  { names: /\.tfrecords?(-\d.*)?$/i, description: 'TFRecord files', hint: asArrays },
];

/**
 * Returns a hint that names the unsupported format of the files and how to convert it, or null if none is recognized.
 */
export function unsupportedFormatHint(files: readonly FoundFile[]): string | null {
  for (const { names, description, hint } of unsupportedFormats) {
    const file = files.find(({ name }) => names.test(name));
    if (file !== undefined) {
      return `found ${description} (${join(file.folder.path, file.name)}): ${hint}`;
    }
  }
  return null;
}
