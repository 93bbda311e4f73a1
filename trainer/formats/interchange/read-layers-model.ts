import { dirname, isAbsolute, join, normalize } from 'node:path';
import * as z from 'zod';
import { decodeText } from '../../../src/support/decode-text.ts';
import { isFailure, MurmurError } from '../../../src/support/errors.ts';
import type { Disk } from '../../../src/system/disk.ts';
import { MAX_PARAMETERS, type ModelSpec, specifyGraph, type Topology } from '../../models/model-spec.ts';
import type { Container } from '../mur/container.ts';
import { type KerasTopology, type ModelUse, readKerasTopology } from './read-keras-topology.ts';
import { decodeWeight, type Weights, weightsManifestSchema, weightsOf } from './read-weights.ts';
import { usageFromMetadata } from './usage-metadata.ts';

/** A 1,000-layer topology takes under 1 MB, but the file may also embed a tokenizer of up to 64 MB. */
const MAX_JSON_BYTES = 2 ** 26;
/** The limit on the combined size of all weight files. */
const MAX_WEIGHT_BYTES = 4 * MAX_PARAMETERS;

/** A model imported from another framework's format. */
export interface ImportedModel {
  readonly topology: Topology;
  /** The model's tensors, in layout order. */
  readonly tensors: readonly Float32Array[];
  /** Notes for the user, written to follow the file name, such as "was trained with dropout". */
  readonly remarks: readonly string[];
}

/** The layers of a model file. Unlike `topology`, `graph` still has their initializers. */
interface Architecture extends Pick<KerasTopology, 'graph'> {
  readonly topology: Topology;
  readonly hasWeights: boolean;
}

const weightsSchema = z.looseObject({ weightsManifest: weightsManifestSchema });

/**
 * Reads a `model.json` and its weight files, as written by TensorFlow.js `LayersModel.save` or the Keras converter.
 *
 * @throws FILE_INVALID if the files are malformed or the model is not supported
 */
export function readLayersModel(disk: Disk, path: string): Promise<ImportedModel> {
  return withFileErrors(path, async () => {
    const { json, keras, spec } = await readLayers(disk, path, 'weights');
    if (!('weightsManifest' in json)) {
      throw invalid(path, 'lists no weights', 'save the whole model, not only its architecture');
    }
    const { weightsManifest } = weightsSchema.parse(json);
    const bytes = await readFiles(
      disk,
      dirname(path),
      weightsManifest.flatMap((group) => group.paths),
    );
    const weights = weightsOf(
      weightsManifest.flatMap((group) => group.weights),
      bytes,
    );
    return {
      topology: spec.topology,
      tensors: await tensorsOf(spec, keras, weights),
      remarks:
        keras.trainedWith.length === 0
          ? []
          : [`was trained with ${keras.trainedWith.join(' and ')}, which this run will not apply`],
    };
  });
}

/**
 * Reads only the architecture, from a `model.json` or the output of Keras `to_json` or TensorFlow.js `toJSON`.
 *
 * @throws FILE_INVALID if the file is malformed or the model is not supported
 */
export function readTopology(disk: Disk, path: string): Promise<Architecture> {
  return withFileErrors(path, async () => {
    const { json, keras, spec } = await readLayers(disk, path, 'training');
    return { topology: spec.topology, graph: keras.graph, hasWeights: json.weightsManifest?.length > 0 };
  });
}

/** Reads what `murmur export` has recorded about a model's data, or returns null. Throws FILE_INVALID. */
export function readLayersUsage(disk: Disk, path: string): Promise<Pick<Container, 'model' | 'usage'> | null> {
  return withFileErrors(path, async () => {
    const { json, spec } = await readLayers(disk, path, 'weights');
    const usage = usageFromMetadata(json.userDefinedMetadata);
    return usage && { model: { name: 'model', topology: spec.topology }, usage };
  });
}

async function readLayers(disk: Disk, path: string, use: ModelUse) {
  const parsed = JSON.parse(decodeText(await readFile(disk, path, MAX_JSON_BYTES)) ?? '');
  // `toJSON` returns a string, which users often JSON-encode a second time.
  const json = typeof parsed === 'string' ? JSON.parse(parsed) : parsed;
  if (json?.format === 'graph-model' || json?.modelTopology?.node) throw graphModel(path);
  const modelTopology = json?.modelTopology ?? (json?.class_name ? json : null);
  if (!modelTopology) throw withoutTopology(path);
  const keras = readKerasTopology(modelTopology, use);
  return { json, keras, spec: specifyGraph(keras.graph) };
}

/** Runs `read` and converts any error to FILE_INVALID. */
async function withFileErrors<T>(path: string, read: () => Promise<T>): Promise<T> {
  try {
    return await read();
  } catch (error) {
    if (isFailure(error, 'FILE_INVALID')) throw error;
    if (isFailure(error, 'CONFIG_INVALID')) {
      const { problem, hint } = error.failure as { problem: string; hint: string };
      throw invalid(path, problem, `${hint}, and save the model again`);
    }
    throw invalid(path, `cannot be read: ${problemOf(error)}`);
  }
}

async function readFile(disk: Disk, file: string, maxBytes: number): Promise<Uint8Array> {
  // Replace the disk's error, which is worded for data sets.
  const content = await disk.read(file, maxBytes).catch((error: unknown) => {
    throw isFailure(error) ? invalid(file, `is unreadable or larger than ${maxBytes} bytes`) : error;
  });
  if (content === null) throw invalid(file, 'does not exist');
  return content;
}

async function readFiles(disk: Disk, folder: string, paths: readonly string[]): Promise<Uint8Array> {
  const files: Uint8Array[] = [];
  let left = MAX_WEIGHT_BYTES;
  for (const name of paths) {
    // An untrusted model must not be able to load arbitrary local files as weights.
    if (isAbsolute(name) || normalize(name).startsWith('..')) {
      throw invalid(name, 'is outside the folder that contains model.json');
    }
    const file = await readFile(disk, join(folder, name), left);
    left -= file.length;
    files.push(file);
  }
  return Buffer.concat(files);
}

/** Reads the weights in layout order and checks their shapes. */
async function tensorsOf(spec: ModelSpec, keras: KerasTopology, weights: Weights): Promise<Float32Array[]> {
  const names = spec.nodes.map(({ name }) => name);
  const slots = spec.layout.tensors;
  const tensors: Float32Array[] = [];
  for (const [index, { name, shape }] of slots.entries()) {
    const [layer, variable] = name.split('/') as [string, string];
    const number = index - slots.findIndex((slot) => slot.name.startsWith(`${layer}/`));
    const stored = storedName(keras, names.indexOf(layer), { variable, number }, [...weights.keys()]);
    const { spec: found, bytes } = weights.get(stored)!;
    if (found.shape.join() !== shape.join()) {
      throw new Error(`${stored} has shape [${found.shape}], but the layer expects [${shape}]`);
    }
    tensors.push(await decodeWeight(found, bytes));
  }
  return tensors;
}

/**
 * Finds the stored name of a variable of the layer at `index`. This is usually `dense_5/kernel`, optionally prefixed
 * with the model name. Models converted from `.keras` files use `layers/dense_1/vars/0`, which numbers layers by class
 * and ignores their names.
 */
function storedName(
  { layers }: KerasTopology,
  index: number,
  { variable, number }: { readonly variable: string; readonly number: number },
  names: readonly string[],
): string {
  const { className, config } = layers[index]!;
  const numbered = names.some((name) => /\/vars\/\d+$/.test(name));
  const before = layers.slice(0, index).filter((layer) => layer.className === className).length;
  const wanted = numbered
    ? `${className.toLowerCase()}${before > 0 ? `_${before}` : ''}/vars/${number}`
    : `${config['name']}/${variable}`;
  const found = names.filter((name) => name === wanted || name.endsWith(`/${wanted}`));
  if (found.length === 1) return found[0]!;
  throw new Error(found.length === 0 ? `the tensor ${wanted} is missing` : `several tensors are named ${wanted}`);
}

function problemOf(error: unknown): string {
  if (!(error instanceof z.ZodError)) return String(error instanceof Error ? error.message : error).split('\n')[0]!;
  const [issue] = error.issues;
  return `${issue!.path.join('.') || 'top level'}: ${issue!.message}`;
}

function graphModel(path: string): MurmurError {
  const hint = 'convert the original Keras model with --output_format=tfjs_layers_model';
  return invalid(path, 'is a graph model, which cannot be trained', hint);
}

function withoutTopology(path: string): MurmurError {
  return invalid(path, 'lists no layers', 'save the whole model, not only its weights, and convert it again');
}

function invalid(
  file: string,
  problem: string,
  hint = 'pass a TensorFlow.js model.json with its weight files in the same folder',
) {
  return new MurmurError({ code: 'FILE_INVALID', file, field: 'model', problem, hint });
}
