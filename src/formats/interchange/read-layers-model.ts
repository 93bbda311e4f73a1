import { dirname, isAbsolute, join, normalize } from 'node:path';
import * as z from 'zod';
import { MAX_PARAMETERS, type ModelSpec, specifyGraph, type Topology } from '../../models/model-spec.ts';
import { decodeText } from '../../support/decode-text.ts';
import type { Disk } from '../../support/disk.ts';
import { isFailure, MurmurError } from '../../support/errors.ts';
import { type KerasTopology, readKerasTopology } from './read-keras-topology.ts';
import { Weights, weightsManifestSchema } from './read-weights.ts';

/** A model of a thousand layers takes less than 1 MB, and the largest tokenizer that may stand beside it 64 MB. */
const MAX_JSON_BYTES = 2 ** 26;
/** Of all files together. */
const MAX_WEIGHT_BYTES = 4 * MAX_PARAMETERS;

/** A model and its weights, as a file of another program has them. */
export interface ForeignModel {
  readonly topology: Topology;
  /** One per tensor of the model's layout, in its order. */
  readonly tensors: readonly Float32Array[];
  /** What its reader should know, a sentence each. */
  readonly remarks: readonly string[];
}

const weightsSchema = z.looseObject({ weightsManifest: weightsManifestSchema });

/**
 * Reads what `LayersModel.save` of TensorFlow.js or the converter from Keras wrote: a `model.json`, its weights beside it.
 *
 * @throws FILE_INVALID, also for a model that cannot be trained here
 */
export function readLayersModel(disk: Disk, path: string): Promise<ForeignModel> {
  return explained(path, async () => {
    const { json, keras, spec } = await readLayers(disk, path);
    if (!('weightsManifest' in json))
      throw invalid(path, 'names no weights', 'save the whole model, not its layers alone');
    const { weightsManifest } = weightsSchema.parse(json);
    const bytes = await readFiles(
      disk,
      dirname(path),
      weightsManifest.flatMap((group) => group.paths),
    );
    const weights = new Weights(
      weightsManifest.flatMap((group) => group.weights),
      bytes,
    );
    return {
      topology: spec.topology,
      tensors: await tensorsOf(spec, keras, weights),
      remarks:
        keras.trainedWith.length === 0
          ? []
          : [`was trained with ${keras.trainedWith.join(' and ')}, and goes on without`],
    };
  });
}

/**
 * Reads the layers alone: of a `model.json`, or of what `to_json` of Keras and `toJSON` of TensorFlow.js give.
 *
 * @throws FILE_INVALID, also for a model that cannot be trained here
 */
export function readTopology(disk: Disk, path: string): Promise<Topology> {
  return explained(path, async () => (await readLayers(disk, path)).spec.topology);
}

async function readLayers(disk: Disk, path: string) {
  const parsed = JSON.parse(decodeText(await readFile(disk, path, MAX_JSON_BYTES)) ?? '');
  // `toJSON` gives a text, which is then often written as one once more.
  const json = typeof parsed === 'string' ? JSON.parse(parsed) : parsed;
  if (json?.format === 'graph-model' || json?.modelTopology?.node) throw graphModel(path);
  const modelTopology = json?.modelTopology ?? (json?.class_name ? json : null);
  if (!modelTopology) throw withoutTopology(path);
  const keras = readKerasTopology(modelTopology);
  return { json, keras, spec: specifyGraph(keras.graph) };
}

/** What `read` gives, or why this file is not read. */
async function explained<T>(path: string, read: () => Promise<T>): Promise<T> {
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
  // The disk speaks of data sets.
  const content = await disk.read(file, maxBytes).catch((error: unknown) => {
    throw isFailure(error) ? invalid(file, `cannot be read, or has more than ${maxBytes} bytes`) : error;
  });
  if (content === null) throw invalid(file, 'is not there');
  return content;
}

async function readFiles(disk: Disk, folder: string, paths: readonly string[]): Promise<Uint8Array> {
  const files: Uint8Array[] = [];
  let left = MAX_WEIGHT_BYTES;
  for (const name of paths) {
    // A model from elsewhere must not make weights of whatever lies on this machine.
    if (isAbsolute(name) || normalize(name).startsWith('..')) throw invalid(name, 'does not lie beside the model.json');
    const file = await readFile(disk, join(folder, name), left);
    left -= file.length;
    files.push(file);
  }
  return Buffer.concat(files);
}

/** The weights in the order of the model's layout. */
async function tensorsOf(spec: ModelSpec, keras: KerasTopology, weights: Weights): Promise<Float32Array[]> {
  const names = spec.nodes.map(({ name }) => name);
  const slots = spec.layout.tensors;
  const tensors: Float32Array[] = [];
  for (const [index, { name, shape }] of slots.entries()) {
    const [layer, variable] = name.split('/') as [string, string];
    const number = index - slots.findIndex((slot) => slot.name.startsWith(`${layer}/`));
    const stored = storedName(keras, names.indexOf(layer), { variable, number }, weights.names);
    const found = weights.shapeOf(stored);
    if (found.join() !== shape.join())
      throw new Error(`${stored} has the shape [${found}], and [${shape}] is the layer's`);
    tensors.push(await weights.read(stored));
  }
  return tensors;
}

/**
 * What the file calls a variable of the layer at `index`: `dense_5/kernel`, with the model's name before it or not. From a `.keras` file it is
 * `layers/dense_1/vars/0`, where layers have their class' name and count from there, whatever they are called.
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
  throw new Error(found.length === 0 ? `there are no weights ${wanted}` : `several weights are called ${wanted}`);
}

function problemOf(error: unknown): string {
  if (!(error instanceof z.ZodError)) return String(error instanceof Error ? error.message : error).split('\n')[0]!;
  const [issue] = error.issues;
  return `${issue!.path.join('.') || 'the whole'}: ${issue!.message}`;
}

function graphModel(path: string): MurmurError {
  const hint = 'convert the Keras model that it was made of, with --output_format=tfjs_layers_model';
  return invalid(path, 'is a graph model, which can only predict', hint);
}

function withoutTopology(path: string): MurmurError {
  return invalid(path, 'names no layers', 'save the whole model, not its weights alone, and convert that');
}

function invalid(
  file: string,
  problem: string,
  hint = 'name a model.json of TensorFlow.js, with its weights beside it',
) {
  return new MurmurError({ code: 'FILE_INVALID', file, field: 'model', problem, hint });
}
