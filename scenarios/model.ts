import { access } from 'node:fs/promises';
import { resolve } from 'node:path';
import { nodeDisk } from '../src/support/disk.ts';
import { MurmurError } from '../src/support/errors.ts';
import { refuseHuggingFaceModel } from '../trainer/formats/interchange/hugging-face.ts';
import type { Manifest } from '../trainer/manifest.ts';
import { restructured } from '../trainer/models/structures.ts';
import { type DataShapes, topologyOf, zooNames } from '../trainer/models/zoo.ts';
import { resolveDataPaths, shapesOfData } from './data.ts';
import type { Scenario } from './define-scenario.ts';
import type { BuiltModel, ModelSource } from './schema.ts';
import { scriptProblem } from './script-errors.ts';
import { requireLogitsFit, textTopologyOf } from './text-model.ts';

/**
 * The manifest's `model` section. Relative paths are resolved against `workingFolder`. Throws CONFIG_INVALID,
 * FILE_INVALID.
 */
export async function modelOf(scenario: Scenario, workingFolder: string): Promise<Manifest['model']> {
  const { name, topology } = await givenModelOf(scenario, workingFolder);
  const { structure } = scenario;
  return { name, topology: { ...(structure === null ? topology : restructured(topology, structure)) } };
}

async function givenModelOf(scenario: Scenario, workingFolder: string): Promise<ReturnType<typeof topologyOf>> {
  const { model: source, seed } = scenario;
  const task = scenario.task.name ?? undefined;
  const shapes = async () => shapesOfData({ ...(await resolveDataPaths(scenario, workingFolder)), task }, seed);
  if (typeof source !== 'string') {
    const checkedShapes = async () => {
      const found = await shapes();
      if (isText(found)) requireLogitsFit(found);
      return found;
    };
    return topologyOf(await buildModel(source, checkedShapes));
  }
  if (zooNames.includes(source)) {
    const found = await shapes();
    return isText(found) ? textTopologyOf(source, found) : topologyOf(source, found);
  }
  const file = await modelFile(source, workingFolder);
  if (file === null) return topologyOf(source);
  await refuseHuggingFaceModel(nodeDisk, file, 'model');
  // Imported lazily, because it loads TensorFlow.js.
  const { readTopology } = await import('../trainer/formats/interchange/read-layers-model.ts');
  return { name: 'model', topology: await readTopology(nodeDisk, file) };
}

/** Only text has a prediction for each position of a sample. */
function isText({ outputShape }: DataShapes): boolean {
  return outputShape.length === 2;
}

/** The file that a scenario's `model` refers to, or null if it is the name of a built-in model. */
export async function modelFile(source: string, workingFolder: string): Promise<string | null> {
  const path = resolve(workingFolder, source);
  const isThere = await access(path).then(
    () => true,
    () => false,
  );
  if (isThere) return path;
  if (!/[/\\]|\.json$/i.test(source)) return null;
  const hint = `use a TensorFlow.js model.json, the output of Keras's model.to_json(), or one of ${zooNames.join(', ')}`;
  throw new MurmurError({ code: 'CONFIG_INVALID', field: 'model', problem: `${path} does not exist`, hint });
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
    throw new MurmurError({ code: 'CONFIG_INVALID', field: 'model', problem, hint: 'fix it in the scenario' });
  }
}
