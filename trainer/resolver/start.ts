import type { LayersModel } from '@tensorflow/tfjs-layers';
import { isCheckpoint } from '../../peer/checkpoint/checkpoint-format.ts';
import { formatFingerprint, zeroFingerprint } from '../../src/sum/fingerprint.ts';
import { configError } from '../../src/support/errors.ts';
import { seededRandom } from '../../src/support/random.ts';
import { nodeDisk } from '../../src/system/disk.ts';
import { modelFormatOf } from '../formats/interchange/model-formats.ts';
import type { ImportedModel } from '../formats/interchange/read-layers-model.ts';
import { readSafetensors } from '../formats/interchange/read-safetensors.ts';
import type { Container } from '../formats/mur/container.ts';
import { parametersOf } from '../formats/mur/container.ts';
import { encodeContainer } from '../formats/mur/encode-container.ts';
import { usageOfData } from '../learner/model-file.ts';
import { type InitialWeights, startParameters } from '../learner/start-values.ts';
import { openContainer } from '../machine/container-file.ts';
import type { Manifest } from '../manifest.ts';
import { headOf, withOutputs } from '../models/head.ts';
import { initialParameters } from '../models/initial-parameters.ts';
import { graphOf, modelSpecOf, specifyGraph } from '../models/model-spec.ts';
import { readCheckpointAsStart } from './checkpoint-start.ts';
import { openScenarioData, shapesOfData } from './data.ts';
import type { Scenario } from './define-scenario.ts';
import { buildModel, modelFile, resolveModel, withLogits } from './model.ts';
import { type SavedModel, savedModelOf } from './saved-model.ts';
import { findStartFile } from './start-file.ts';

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
  const { model, isFolded } = await resolveModel(scenario, workingFolder);
  const given: Start =
    start === 'weights'
      ? await ownWeights(scenario, workingFolder, model)
      : await containerIn(start, workingFolder, { ...scenario, model });
  const { remarks = [], ...weights } = given;
  const container = await fitted(weights, scenario, workingFolder, model);
  // Fail here rather than later on every peer.
  startParameters(container, { model, exchange });
  for (const each of [...remarks, ...(isFolded ? [FOLDED_REMARK] : [])]) remark(`start: ${start} ${each}`);
  return encodeContainer(container);
}

const FOLDED_REMARK =
  'has its batch norms folded into other layers, so training continues without them; a checkpoint would keep them';

/** Gives initial weights the head and the preprocessing with which the run uses them. */
async function fitted(
  given: Container,
  scenario: Scenario,
  workingFolder: string,
  model: Manifest['model'],
): Promise<Container> {
  const topology = await withLogits(given.model.topology, scenario, workingFolder);
  const { usage } = (await savedModelOf(scenario, workingFolder)) ?? {};
  const container = { ...given, model: { ...given.model, topology }, ...(usage && { usage }) };
  if (!scenario.newHead) return container;
  const changed = withNewHead(container, modelSpecOf(model.topology).outputShape.at(-1)!, scenario.seed);
  if (usage === undefined) return changed;
  const dataset = await openScenarioData(scenario, workingFolder);
  const { usage: _, ...rest } = changed;
  const own = usageOfData(dataset);
  return { ...rest, ...(own && { usage: own }) };
}

/** Initial weights, with notes for the user. */
type Start = Container & { readonly remarks?: readonly string[] };

async function containerIn(start: string, workingFolder: string, run: Omit<InitialWeights, 'start'>): Promise<Start> {
  const { name, topology } = run.model;
  const { path, head } = await findStartFile(start, workingFolder);
  const wanted = modelSpecOf(topology);
  if (isCheckpoint(head)) {
    const remarks = checkpointRemarks(await savedModelOf({ start, model: '' }, workingFolder));
    return { ...(await readCheckpointAsStart(path, { ...run, start: null })), remarks };
  }
  const format = modelFormatOf(start, head, wanted.layout);
  if (format === 'mur') return openContainer(path);
  if (typeof format !== 'string') throw configError('start', `${start} ${format.problem}`, format.hint);
  const model = await (format === 'safetensors' ? readSafetensors(nodeDisk, path, wanted) : readJson(path));
  return { ...containerOf(name, model), remarks: model.remarks };
}

/** A checkpoint stores no preprocessing, and nothing that would reveal a change of its run's data. */
function checkpointRemarks(saved: SavedModel | null): string[] {
  if (saved === null)
    return [
      "cannot give its preprocessing, because its run's data cannot be found; start from a .mur file to keep that",
    ];
  return saved.usage === undefined
    ? []
    : ["takes its preprocessing from its run's data; if that data has changed, start from a .mur file instead"];
}

async function readJson(path: string): Promise<ImportedModel> {
  // Imported lazily, because it loads TensorFlow.js.
  const { readLayersModel } = await import('../formats/interchange/read-layers-model.ts');
  return readLayersModel(nodeDisk, path);
}

/** Imported weights stay in float32, without pruning or quantization. */
function containerOf(name: string, { topology, tensors }: Pick<ImportedModel, 'topology' | 'tensors'>): Container {
  return { model: { name, topology }, fingerprint: formatFingerprint(zeroFingerprint), tensors };
}

/** The weights of the scenario's own `model`, for `start: 'weights'`. */
async function ownWeights(scenario: Scenario, workingFolder: string, model: Manifest['model']): Promise<Start> {
  const { model: source } = scenario;
  const file = typeof source === 'string' ? modelFile(source, workingFolder) : null;
  if (file !== null) return containerIn(file, workingFolder, { ...scenario, model });
  const shapes = () => shapesOfData(scenario, workingFolder);
  const built = typeof source === 'string' ? null : await buildModel(source, shapes);
  if (built === null || !('getWeights' in built)) {
    const name = typeof source === 'string' ? source : model.name;
    const hint = 'set model to a tf.LayersModel, or set start to a file';
    throw configError('start', `the model ${name} has no weights to start from`, hint);
  }
  return containerOf(model.name, weightsByName(built));
}

/** `getWeights` lists frozen weights and statistics last, so each is looked up by the names of its layer and itself. */
function weightsByName(built: LayersModel): Pick<ImportedModel, 'topology' | 'tensors'> {
  const graph = graphOf(built.toJSON(null, false));
  const { topology, nodes, layout } = specifyGraph(graph);
  const layers = graph.filter(({ className }) => className !== 'InputLayer');
  const tensors = nodes.flatMap(({ variables }, index) => {
    const { weights } = built.getLayer(layers[index]!.config['name'] as string);
    return variables.map((variable) => {
      const suffix = layout.tensors[variable]!.name.replace(/^.*\//, '/');
      return Float32Array.from(
        weights
          .find(({ originalName }) => originalName.endsWith(suffix))!
          .read()
          .dataSync(),
      );
    });
  });
  return { topology, tensors };
}

/**
 * Gives a saved model output layers with random weights and this many outputs. A language model instead keeps its weights
 * for the tokens that it has, because new ones are appended to its vocabulary.
 */
function withNewHead(saved: Container, outputs: number, seed: number): Container {
  const before = modelSpecOf(saved.model.topology);
  const spec = modelSpecOf(withOutputs(saved.model.topology, outputs));
  const head = spec.outputShape.length === 2 ? [] : [...headOf(spec)].flatMap((at) => spec.nodes[at]!.variables);
  const kept = parametersOf(saved);
  const parameters = initialParameters(spec.layout, seededRandom(seed).fork('start'));
  const tensors = spec.layout.tensors.map(({ offset, size, shape }, index) => {
    const tensor = parameters.subarray(offset, offset + size);
    if (head.includes(index)) return tensor;
    const old = before.layout.tensors[index]!;
    const [columns, oldColumns] = [shape.at(-1)!, old.shape.at(-1)!];
    for (let row = 0; row < Math.min(size / columns, old.size / oldColumns); row++) {
      const from = old.offset + row * oldColumns;
      tensor.set(kept.subarray(from, from + Math.min(columns, oldColumns)), row * columns);
    }
    return tensor;
  });
  return { ...saved, model: { ...saved.model, topology: spec.topology }, tensors };
}
