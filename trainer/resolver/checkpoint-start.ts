import { type Checkpoint, invalidCheckpoint } from '../../peer/checkpoint/checkpoint.ts';
import { openCheckpoint, verifyCheckpoint } from '../../peer/checkpoint/checkpoint-format.ts';
import { isTrainable, trainableLayout } from '../../src/config/variable-layout.ts';
import { formatFingerprint, zeroFingerprint } from '../../src/sum/fingerprint.ts';
import { fixedPointUnit } from '../../src/sum/fixed-point.ts';
import { configError, isFailure } from '../../src/support/errors.ts';
import { runAtOnce } from '../../src/support/sliced-task.ts';
import { contentOfFile } from '../../src/support/spool.ts';
import { dataCacheFolder } from '../../src/system/cache-folder.ts';
import { nodeDisk } from '../../src/system/disk.ts';
import { loadDataset } from '../data/load.ts';
import type { Container } from '../formats/mur/container.ts';
import { usageOfData } from '../learner/model-file.ts';
import { runDataOf } from '../learner/run-data.ts';
import { type InitialWeights, openStart, readStart, startValues, trainableValues } from '../learner/start-values.ts';
import { modelSpecOf } from '../models/model-spec.ts';
import { savedManifestOf } from '../upgrade-manifest.ts';

/**
 * Reads the shared weights of a peer's checkpoint as the initial weights of a new run. Throws CONFIG_INVALID.
 *
 * @param assumed the new run's settings, used if the checkpoint does not store its manifest
 */
export async function readCheckpointAsStart(path: string, assumed: InitialWeights): Promise<Container> {
  try {
    const parameters = modelSpecOf(assumed.model.topology).layout.size;
    const file = await nodeDisk.open(path);
    const bytes = file === null ? new Uint8Array() : contentOfFile(file);
    runAtOnce(verifyCheckpoint(bytes));
    const checkpoint = openCheckpoint(bytes, parameters);
    const { run } = checkpoint.head;
    if (run.kind === 'loop')
      throw invalidCheckpoint('manifest', "is missing, because a user's own loop wrote the file");
    const origin = run.json === null ? assumed : savedManifestOf(run.json);
    const fingerprint = formatFingerprint(zeroFingerprint);
    const { topology } = modelSpecOf(origin.model.topology);
    return { model: { name: origin.model.name, topology }, fingerprint, tensors: await tensorsOf(checkpoint, origin) };
  } catch (error) {
    if (!isFailure(error)) throw error;
    const problem = `cannot use the checkpoint ${path} (${error.message})`;
    const hint = 'keep the model, seed and start file of the run that wrote it, or start from its .mur file';
    throw configError('start', problem, hint);
  }
}

/**
 * Returns the preprocessing of the run that wrote a checkpoint. That is derived from the run's data, so the result is null
 * if the checkpoint does not name it. Throws if it cannot be opened.
 */
export async function readCheckpointUsage(path: string): Promise<Pick<Container, 'model' | 'usage'> | null> {
  const file = await nodeDisk.open(path);
  // Only the oldest formats need the number of parameters.
  const head = file && openCheckpoint(contentOfFile(file), 0).head;
  const run = head?.run;
  if (run?.kind !== 'manifest' || run.json === null) return null;
  const origin = savedManifestOf(run.json);
  const model = { name: origin.model.name, topology: modelSpecOf(origin.model.topology).topology };
  if (origin.data.path === null && origin.data.kind !== 'text') return { model };
  const data = runDataOf(origin, await openStart(origin), head?.dataDigest);
  const usage = usageOfData(await loadDataset(data, origin.seed, { disk: nodeDisk, cacheFolder: dataCacheFolder() }));
  return { model, ...(usage && { usage }) };
}

/** A checkpoint stores only the change since the initial weights, and only for trainable tensors. */
async function tensorsOf(checkpoint: Checkpoint, origin: InitialWeights): Promise<Float32Array[]> {
  const { layout } = modelSpecOf(origin.model.topology);
  const initial = startValues(origin, layout, await readStart(origin));
  const tensors = layout.tensors.map(({ offset, size }) => initial.subarray(offset, offset + size));
  const trained = tensors.filter((_, index) => isTrainable(layout.tensors[index]!));
  const { tensors: slots, size } = trainableLayout(layout);
  const start = trainableValues(initial, layout);
  const values = new Int32Array(size);
  const sum = checkpoint.openSum({ parameters: size, hashSeed: origin.seed, start });
  for (const block of sum.blocks()) values.set(block.values, block.offset);
  for (const [index, slot] of slots.entries())
    trained[index]!.set(values.subarray(slot.offset, slot.offset + slot.size));
  const unit = fixedPointUnit(origin.exchange.latticeBits);
  return tensors.map((tensor) => Float32Array.from(tensor, (value) => value * unit));
}
