import { join } from 'node:path';
import type { FoundFile } from './folder-tree.ts';

/** A form in which people have data, and which is not read here. */
interface OtherForm {
  readonly names: RegExp;
  readonly description: string;
  readonly hint: string;
}

const asArrays = 'save their arrays with numpy.savez, and set data.kind=arrays (see docs/data.md)';
const unpack = 'unpack them first';

/** The first that fits is told: what names a data set stands before what names a format. */
const otherForms: readonly OtherForm[] = [
  {
    names: /^(data_batch_\d|test_batch)$/i,
    description: "CIFAR-10's Python version",
    hint: 'take its binary version, cifar-10-binary.tar.gz, unpacked',
  },
  {
    names: /^(data_batch_\d|test_batch)\.mat$/i,
    description: "CIFAR-10's MATLAB version",
    hint: 'take its binary version, cifar-10-binary.tar.gz, unpacked',
  },
  {
    names: /^(cifar-?100.*|meta)$/i,
    description: "CIFAR-100's Python version",
    hint: 'take its binary version, cifar-100-binary.tar.gz, unpacked',
  },
  {
    names: /\.(xls|xlsb|ods|numbers)$/i,
    description: 'a workbook that is not .xlsx',
    hint: 'save the sheet as CSV or .xlsx',
  },
  {
    names: /\.(sav|dta|sas7bdat|xpt|rds|rdata|rda|arff|db|sqlite3?|duckdb|orc|avro)$/i,
    description: 'a database, or the table of a statistics program',
    hint: 'export the table as CSV or Parquet',
  },
  { names: /\.(pdf|docx?|odt|rtf|epub)$/i, description: 'formatted documents', hint: 'save their text as .txt files' },
  { names: /\.(zip|tar|tgz|gz|xz|bz2|zst|7z|rar)$/i, description: 'packed files', hint: unpack },
  {
    names: /\.(png|jpe?g|bmp|gif|webp|tiff?|pgm|ppm)$/i,
    description: 'a file for each picture',
    hint: 'make a folder for each class with its PNG or JPEG files, and set data.kind=images',
  },
  { names: /\.(arrow|feather)$/i, description: 'Arrow files', hint: 'save them as Parquet, and set data.kind=table' },
  { names: /\.(pt|pth|pkl|pickle)$/i, description: "Python's pickles", hint: asArrays },
  { names: /\.(mat|h5|hdf5)$/i, description: 'MATLAB or HDF5 files', hint: asArrays },
  { names: /\.tfrecords?(-\d.*)?$/i, description: "TensorFlow's records", hint: asArrays },
];

/** What a folder holds in place of a data set that is read here, and what to do; null where it is nothing known. */
export function tellOtherForm(files: readonly FoundFile[]): string | null {
  for (const { names, description, hint } of otherForms) {
    const file = files.find(({ name }) => names.test(name));
    if (file !== undefined) {
      return `found ${description} (${join(file.folder.path, file.name)}), which this version does not read: ${hint}`;
    }
  }
  return null;
}
