import type { Layout } from '../../../src/config/variable-layout.ts';
import { MAGIC } from '../../../src/formats/mur/format.ts';
import { namesOf } from './read-safetensors.ts';

/** The number of leading bytes that `modelFormatOf` needs. */
export const HEAD_BYTES = 128;

/** The formats that Murmuration can read. */
type ReadableFormat = 'mur' | 'layers-model' | 'safetensors';

/** Describes a model file that must be converted before use. */
interface ForeignFormat {
  /** For example, "is a Keras model". */
  readonly problem: string;
  readonly hint: string;
}

/**
 * An unsupported format: its name, its file extensions, a test of its first bytes (as Latin-1), and how to convert it.
 */
interface UnsupportedFormat {
  readonly what: string;
  readonly named: RegExp;
  readonly begins: (head: string) => boolean;
  readonly hint: (path: string, wanted: Layout) => string;
}

const unsupportedFormats: readonly UnsupportedFormat[] = [
  {
    what: 'a Keras model in HDF5',
    named: /\.(h5|hdf5)$/i,
    begins: (head) => head.startsWith('\x89HDF'),
    hint: (path) => conversionHint(path, 'keras'),
  },
  {
    what: 'a Keras model',
    named: /\.keras$/i,
    begins: (head) => /^(metadata\.json|config\.json|model\.weights\.h5)/.test(firstInZip(head)),
    hint: (path) => conversionHint(path, 'keras_keras'),
  },
  {
    what: 'a PyTorch model or another Python pickle',
    named: /\.(pt|pth|ckpt|pkl)$/i,
    // Matches both the current zip format and the legacy raw pickle.
    begins: (head) => /^[^/]+\/(data\.pkl|\.)/.test(firstInZip(head)) || /^\x80[^ -\xff]/.test(head),
    hint: safetensorsHint,
  },
  {
    what: 'an ONNX model',
    named: /\.onnx$/i,
    begins: (head) => head[0] === '\x08' && head[2] === '\x12',
    hint: safetensorsHint,
  },
  {
    what: 'a GGUF model',
    named: /\.gguf$/i,
    begins: (head) => head.startsWith('GGUF'),
    hint: safetensorsHint,
  },
  {
    what: 'a TensorFlow Lite model',
    named: /\.tflite$/i,
    begins: (head) => head.slice(4, 8) === 'TFL3',
    hint: safetensorsHint,
  },
  {
    what: 'a NumPy file',
    named: /\.np[yz]$/i,
    begins: (head) => head.startsWith('\x93NUMPY') || /^[^/]+\.npy/.test(firstInZip(head)),
    hint: safetensorsHint,
  },
  {
    what: 'a weights file without a model definition',
    named: /\.bin$/i,
    begins: () => false,
    hint: () => 'pass the model.json in the same folder instead',
  },
];

/**
 * Detects the format of a model file from its contents, falling back to its extension.
 *
 * @param head the first `HEAD_BYTES` of the file
 * @param wanted the layout of the model being trained, used in conversion hints
 */
export function modelFormatOf(path: string, head: Uint8Array, wanted: Layout): ReadableFormat | ForeignFormat {
  const text = Buffer.from(head).toString('latin1');
  if (MAGIC.every((byte, at) => head[at] === byte)) return 'mur';
  // Safetensors starts with an 8-byte header length, whose upper four bytes are zero in practice.
  if (text.slice(4, 9) === '\0\0\0\0{') return 'safetensors';
  // Match JSON with or without a byte order mark, in UTF-8 or UTF-16.
  if (/^(\xef\xbb\xbf|\xff\xfe|\xfe\xff)?\s*\{/.test(text.replaceAll('\0', ''))) return 'layers-model';
  const format =
    unsupportedFormats.find(({ begins }) => begins(text)) ?? unsupportedFormats.find(({ named }) => named.test(path));
  if (format) return { problem: `is ${format.what}`, hint: format.hint(path, wanted) };
  if (/\.json$/i.test(path)) return 'layers-model';
  return /\.safetensors$/i.test(path) ? 'safetensors' : 'mur';
}

/** Returns text that starts with the first file name in a zip archive, or '' if the file is not a zip archive. */
function firstInZip(head: string): string {
  return head.startsWith('PK\x03\x04') ? head.slice(30) : '';
}

/** Returns a hint with the command that converts a Keras model to a `model.json`. */
export function conversionHint(path: string, inputFormat: 'keras' | 'keras_keras' | 'keras_saved_model'): string {
  const folder = `${path.replace(/\.\w+$/, '')}-tfjs`;
  const flags = `--input_format=${inputFormat} --output_format=tfjs_layers_model`;
  return `run tensorflowjs_converter ${flags} ${quoted(path)} ${quoted(folder)} and start from ${folder}/model.json`;
}

/** Quotes a shell argument if needed. */
function quoted(text: string): string {
  return /^[\w./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}

function safetensorsHint(_path: string, { tensors }: Layout): string {
  return `save the weights as safetensors, with these names and shapes: ${namesOf(tensors)}`;
}
