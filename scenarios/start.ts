import { open, stat } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { isCheckpoint } from '../peer/checkpoint/checkpoint-format.ts';
import { formatFingerprint, zeroFingerprint } from '../src/sum/fingerprint.ts';
import { nodeDisk } from '../src/support/disk.ts';
import { MurmurError } from '../src/support/errors.ts';
import { refuseHuggingFaceModel } from '../trainer/formats/interchange/hugging-face.ts';
import { conversionHint, HEAD_BYTES, modelFormatOf } from '../trainer/formats/interchange/model-formats.ts';
import type { ImportedModel } from '../trainer/formats/interchange/read-layers-model.ts';
import { readSafetensors } from '../trainer/formats/interchange/read-safetensors.ts';
import type { Container } from '../trainer/formats/mur/container.ts';
import { encodeContainer } from '../trainer/formats/mur/encode-container.ts';
import { type InitialWeights, startParameters } from '../trainer/learner/start-values.ts';
import { openContainer } from '../trainer/machine/container-file.ts';
import type { Manifest } from '../trainer/manifest.ts';
import { modelSpecOf } from '../trainer/models/model-spec.ts';
import { readCheckpointAsStart } from './checkpoint-start.ts';
import { resolveDataPaths, shapesOfData } from './data.ts';
import type { Scenario } from './define-scenario.ts';
import { buildModel, modelFile, modelOf } from './model.ts';

/**
 * Encodes a run's initial weights as a `.mur` file, or returns null for random initialization. Relative paths are
 * resolved against `workingFolder`. Throws CONFIG_INVALID, FILE_INVALID.
 *
 * @param remark receives one line for each change that was made to the imported model
 */
export async function startFileOf(
  scenario: Scenario,
  workingFolder: string,
  remark: (line: string) => void = (line) => process.stderr.write(`murmur: ${line}\n`),
): Promise<Uint8Array | null> {
  const { start, exchange } = scenario;
  if (start === null) return null;
  const model = await modelOf(scenario, workingFolder);
  const given: Start =
    start === 'weights'
      ? await ownWeights(scenario, workingFolder, model)
      : await containerIn(start, workingFolder, { ...scenario, model });
  const { remarks = [], ...container } = given;
  // Fail here rather than later on every peer.
  startParameters(container, { model, exchange });
  for (const each of remarks) remark(`start: ${start} ${each}`);
  return encodeContainer(container);
}

/** Initial weights, with notes for the user. */
type Start = Container & { readonly remarks?: readonly string[] };

async function containerIn(start: string, workingFolder: string, run: Omit<InitialWeights, 'start'>): Promise<Start> {
  const { name, topology } = run.model;
  await refuseHuggingFaceModel(nodeDisk, resolve(workingFolder, start), 'start');
  const path = await fileAt(start, workingFolder);
  const wanted = modelSpecOf(topology);
  const head = await headOf(path);
  if (isCheckpoint(head)) return readCheckpointAsStart(path, { ...run, start: null });
  const format = modelFormatOf(start, head, wanted.layout);
  if (format === 'mur') return openContainer(path);
  if (typeof format !== 'string') throw unusable(`${start} ${format.problem}`, format.hint);
  const model = await (format === 'safetensors' ? readSafetensors(nodeDisk, path, wanted) : readJson(path));
  return { ...containerOf(name, model), remarks: model.remarks };
}

async function readJson(path: string): Promise<ImportedModel> {
  // Imported lazily, because it loads TensorFlow.js.
  const { readLayersModel } = await import('../trainer/formats/interchange/read-layers-model.ts');
  return readLayersModel(nodeDisk, path);
}

/** Resolves `start` to a file. A folder may contain a converted model or a peer's checkpoint. */
async function fileAt(start: string, workingFolder: string): Promise<string> {
  const path = resolve(workingFolder, start);
  const found = await stat(path).catch(() => null);
  if (found === null) throw unusable(`${path} does not exist`, KNOWN_HINT);
  if (!found.isDirectory()) return path;
  const has = (name: string) =>
    stat(join(path, name)).then(
      () => true,
      () => false,
    );
  if (await has('model.json')) return join(path, 'model.json');
  if (await has('identity.key')) return join(path, 'checkpoint');
  if (await has('model.safetensors')) return join(path, 'model.safetensors');
  if (await has('saved_model.pb'))
    throw unusable(`${start} is a SavedModel`, conversionHint(start, 'keras_saved_model'));
  throw unusable(`${start} is a folder without a model.json`, KNOWN_HINT);
}

const KNOWN_HINT = 'use a .mur file, a checkpoint, a TensorFlow.js model.json, or a .safetensors file';

async function headOf(path: string): Promise<Uint8Array> {
  const file = await open(path).catch((error: NodeJS.ErrnoException) => {
    throw unusable(`${path} cannot be read (${error.code})`, KNOWN_HINT);
  });
  try {
    const { buffer, bytesRead } = await file.read(new Uint8Array(HEAD_BYTES), 0, HEAD_BYTES, 0);
    return buffer.subarray(0, bytesRead);
  } finally {
    await file.close();
  }
}

/** Imported weights stay in float32, without pruning or quantization. */
function containerOf(name: string, { topology, tensors }: Pick<ImportedModel, 'topology' | 'tensors'>): Container {
  return { model: { name, topology }, fingerprint: formatFingerprint(zeroFingerprint), tensors };
}

/** The weights of the scenario's own `model`, for `start: 'weights'`. */
async function ownWeights(scenario: Scenario, workingFolder: string, model: Manifest['model']): Promise<Start> {
  const { model: source, seed } = scenario;
  const file = typeof source === 'string' ? await modelFile(source, workingFolder) : null;
  if (file !== null) return containerIn(file, workingFolder, { ...scenario, model });
  const shapes = async () => shapesOfData(await resolveDataPaths(scenario, workingFolder), seed);
  const built = typeof source === 'string' ? null : await buildModel(source, shapes);
  if (built === null || !('getWeights' in built)) {
    const name = typeof source === 'string' ? source : model.name;
    const hint = 'set model to a tf.LayersModel, or set start to a file';
    throw unusable(`the model ${name} has no weights to start from`, hint);
  }
  const tensors = built.getWeights().map((weight) => Float32Array.from(weight.dataSync()));
  return containerOf(model.name, { topology: modelSpecOf(model.topology).topology, tensors });
}

function unusable(problem: string, hint: string): MurmurError {
  return new MurmurError({ code: 'CONFIG_INVALID', field: 'start', problem, hint });
}
