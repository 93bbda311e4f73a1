import type { Layout } from '../../models/layout.ts';
import { MAGIC } from '../mur/format.ts';
import { namesOf } from './read-safetensors.ts';

/** How much of a file `modelFormatOf` wants to see. */
export const HEAD_BYTES = 128;

/** What can be read here. */
type ReadableFormat = 'mur' | 'layers-model' | 'safetensors';

/** A model that must be converted first. */
interface ForeignFormat {
  /** "is a Keras model" */
  readonly problem: string;
  readonly hint: string;
}

/** A format of others: what it is called, by which name or first bytes (in Latin-1) it is known, and what to do with it. */
interface Known {
  readonly what: string;
  readonly named: RegExp;
  readonly begins: (head: string) => boolean;
  readonly hint: (path: string, wanted: Layout) => string;
}

const known: readonly Known[] = [
  {
    what: 'a Keras model in HDF5',
    named: /\.(h5|hdf5)$/i,
    begins: (head) => head.startsWith('\x89HDF'),
    hint: (path) => conversion(path, 'keras'),
  },
  {
    what: 'a Keras model',
    named: /\.keras$/i,
    begins: (head) => /^(metadata\.json|config\.json|model\.weights\.h5)/.test(firstInZip(head)),
    hint: (path) => conversion(path, 'keras_keras'),
  },
  {
    what: 'a PyTorch model or another pickle of Python',
    named: /\.(pt|pth|ckpt|pkl)$/i,
    // Archives of today, and what was written before them.
    begins: (head) => /^[^/]+\/(data\.pkl|\.)/.test(firstInZip(head)) || /^\x80[^ -\xff]/.test(head),
    hint: rewriting,
  },
  {
    what: 'an ONNX model',
    named: /\.onnx$/i,
    begins: (head) => head[0] === '\x08' && head[2] === '\x12',
    hint: rewriting,
  },
  {
    what: 'a GGUF model',
    named: /\.gguf$/i,
    begins: (head) => head.startsWith('GGUF'),
    hint: rewriting,
  },
  {
    what: 'a TensorFlow Lite model',
    named: /\.tflite$/i,
    begins: (head) => head.slice(4, 8) === 'TFL3',
    hint: rewriting,
  },
  {
    what: 'a file of NumPy',
    named: /\.np[yz]$/i,
    begins: (head) => head.startsWith('\x93NUMPY') || /^[^/]+\.npy/.test(firstInZip(head)),
    hint: rewriting,
  },
  {
    what: 'weights without their model',
    named: /\.bin$/i,
    begins: () => false,
    hint: () => 'name the model.json that lies beside them',
  },
];

/**
 * What a model's file is by its content, and by its name where the content says nothing.
 *
 * @param head its first `HEAD_BYTES`
 * @param wanted the model that its weights are for
 */
export function modelFormatOf(path: string, head: Uint8Array, wanted: Layout): ReadableFormat | ForeignFormat {
  const text = Buffer.from(head).toString('latin1');
  if (MAGIC.every((byte, at) => head[at] === byte)) return 'mur';
  // The header's length in eight bytes, of which a sane one uses four.
  if (text.slice(4, 9) === '\0\0\0\0{') return 'safetensors';
  // After the mark of an encoding, and in one of 16 bits.
  if (/^(\xef\xbb\xbf|\xff\xfe|\xfe\xff)?\s*\{/.test(text.replaceAll('\0', ''))) return 'layers-model';
  const format = known.find(({ begins }) => begins(text)) ?? known.find(({ named }) => named.test(path));
  if (format) return { problem: `is ${format.what}`, hint: format.hint(path, wanted) };
  if (/\.json$/i.test(path)) return 'layers-model';
  return /\.safetensors$/i.test(path) ? 'safetensors' : 'mur';
}

/** The name of the first file in a zip archive; nothing for any other file. */
function firstInZip(head: string): string {
  return head.startsWith('PK\x03\x04') ? head.slice(30) : '';
}

/** The command that makes a `model.json` of a Keras model. */
export function conversion(path: string, inputFormat: 'keras' | 'keras_keras' | 'keras_saved_model'): string {
  const folder = `${path.replace(/\.\w+$/, '')}-tfjs`;
  const flags = `--input_format=${inputFormat} --output_format=tfjs_layers_model`;
  return `run tensorflowjs_converter ${flags} ${quoted(path)} ${quoted(folder)} and start from ${folder}/model.json`;
}

/** As a shell takes it for one word. */
function quoted(text: string): string {
  return /^[\w./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}

function rewriting(_path: string, { tensors }: Layout): string {
  return `save its weights in the safetensors format, named and laid out as ${namesOf(tensors)}`;
}
