import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { configError } from '../../src/support/errors.ts';
import { nodeDisk } from '../../src/system/disk.ts';
import { foldedLike } from '../compression/model/fold-norms.ts';
import { refuseHuggingFaceModel } from '../formats/interchange/hugging-face.ts';
import { openContainer } from '../machine/container-file.ts';
import type { Manifest } from '../manifest.ts';
import { endsInSigmoid, withLinearOutput, withOutputs } from '../models/head.ts';
import { graphOf, modelSpecOf, type Topology } from '../models/model-spec.ts';
import { restructured } from '../models/structures.ts';
import { refuseFixedInitializers } from '../models/weight-options.ts';
import { type DataShapes, topologyOf, zooNames } from '../models/zoo.ts';
import { requireLossOfTask } from './compiled-loss.ts';
import { dataSpecOf, shapesOfData } from './data.ts';
import type { Scenario } from './define-scenario.ts';
import { savedModelOf } from './saved-model.ts';
import type { BuiltModel, ModelSource } from './schema.ts';
import { scriptProblem } from './script-errors.ts';
import { taskOfRun } from './task.ts';
import { requireLogitsFit, textTopologyOf } from './text-model.ts';

/**
 * The manifest's `model` section. Relative paths are resolved against `workingFolder`. Throws CONFIG_INVALID,
 * FILE_INVALID.
 */
export async function modelOf(scenario: Scenario, workingFolder: string): Promise<Manifest['model']> {
  return (await resolveModel(scenario, workingFolder)).model;
}

/** Like `modelOf`. It also says whether the batch norms were folded, because those of the `.mur` file in `start` are. */
export async function resolveModel(
  scenario: Scenario,
  workingFolder: string,
): Promise<{ model: Manifest['model']; isFolded: boolean }> {
  const { structure } = scenario;
  const { name, topology: given } = await givenModelOf(scenario, workingFolder);
  const topology = await withLogits(
    structure === null ? given : restructured(given, structure),
    scenario,
    workingFolder,
  );
  const saved = await savedModelOf(scenario, workingFolder);
  const isFolded = saved !== null && hasNorms(topology) && !hasNorms(saved.model.topology);
  return {
    model: { name, topology: { ...(isFolded ? foldedLike(topology, saved.model.topology) : topology) } },
    isFolded,
  };
}

function hasNorms(topology: Topology): boolean {
  return modelSpecOf(topology).layout.tensors.some(({ role }) => role === 'statistic');
}

/** Removes a final sigmoid that the loss applies itself: that of each label, or of one of two classes. */
export async function withLogits(topology: Topology, scenario: Scenario, workingFolder: string): Promise<Topology> {
  if (!endsInSigmoid(topology)) return topology;
  const { task } = await taskOfRun(scenario, await dataSpecOf(scenario, workingFolder));
  const isBinary =
    (task?.name ?? 'classification') === 'classification' && modelSpecOf(topology).outputShape.join() === '1';
  return isBinary || task?.name === 'labels' ? withLinearOutput(topology) : topology;
}

async function givenModelOf(scenario: Scenario, workingFolder: string): Promise<ReturnType<typeof topologyOf>> {
  const { model: source } = scenario;
  const shapes = () => shapesOfData(scenario, workingFolder);
  if (typeof source !== 'string') {
    const checkedShapes = async () => {
      const found = await shapes();
      if (isText(found)) requireLogitsFit(found);
      return found;
    };
    const model = await buildModel(source, checkedShapes);
    const given = topologyOf(model);
    if (scenario.start === null) refuseFixedInitializers(graphOf(model.toJSON(null, false)), 'getWeights' in model);
    if ('loss' in model && model.loss != null) {
      const { task } = await taskOfRun(scenario, await dataSpecOf(scenario, workingFolder));
      requireLossOfTask(model.loss, task?.name ?? 'classification', modelSpecOf(given.topology).outputShape.at(-1)!);
    }
    return given;
  }
  if (zooNames.includes(source)) {
    const found = await shapes();
    return isText(found) ? textTopologyOf(source, found) : topologyOf(source, found);
  }
  const file = modelFile(source, workingFolder);
  if (file === null) return topologyOf(source);
  const { name, topology } = await modelIn(file, scenario);
  return { name, topology: scenario.newHead ? withOutputs(topology, (await shapes()).outputShape.at(-1)!) : topology };
}

async function modelIn(file: string, { start }: Scenario): Promise<ReturnType<typeof topologyOf>> {
  if (file.endsWith('.mur')) return (await openContainer(file)).model;
  await refuseHuggingFaceModel(nodeDisk, file, 'model');
  // Imported lazily, because it loads TensorFlow.js.
  const { readTopology } = await import('../formats/interchange/read-layers-model.ts');
  const { topology, graph, hasWeights } = await readTopology(nodeDisk, file);
  if (start === null) refuseFixedInitializers(graph, hasWeights);
  return { name: 'model', topology };
}

/** Only text has a prediction for each position of a sample. */
function isText({ outputShape }: DataShapes): boolean {
  return outputShape.length === 2;
}

/** The file that a scenario's `model` refers to, or null if it is the name of a built-in model. */
export function modelFile(source: string, workingFolder: string): string | null {
  const path = resolve(workingFolder, source);
  if (existsSync(path)) return path;
  if (!/[/\\]|\.json$/i.test(source)) return null;
  const hint = `use a TensorFlow.js model.json, the output of Keras's model.to_json(), or one of ${zooNames.join(', ')}`;
  throw configError('model', `${path} does not exist`, hint);
}

/** Returns the script's model, calling its factory function if it has one. Throws CONFIG_INVALID. */
export async function buildModel(
  source: Exclude<ModelSource, string>,
  shapes: () => Promise<DataShapes>,
): Promise<BuiltModel> {
  if (typeof source !== 'function') return source;
  // Open the data only if the function takes the shapes as an argument.
  const given = source.length === 0 ? [] : [await shapes()];
  try {
    return (source as (...given: DataShapes[]) => BuiltModel)(...given);
  } catch (error) {
    const problem = `the model function threw ${scriptProblem(error, null)}`;
    throw configError('model', problem, 'fix it in the scenario');
  }
}
