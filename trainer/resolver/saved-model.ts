import { stat } from 'node:fs/promises';
import { isCheckpoint } from '../../peer/checkpoint/checkpoint-format.ts';
import { isFailure } from '../../src/support/errors.ts';
import { nodeDisk } from '../../src/system/disk.ts';
import type { Reference } from '../data/reference.ts';
import { modelFormatOf } from '../formats/interchange/model-formats.ts';
import { readSafetensorsUsage } from '../formats/interchange/read-safetensors.ts';
import type { Container } from '../formats/mur/container.ts';
import { referenceOf } from '../formats/mur/usage-of.ts';
import { openContainer } from '../machine/container-file.ts';
import { zooNames } from '../models/zoo.ts';
import { readCheckpointUsage } from './checkpoint-start.ts';
import type { Scenario } from './define-scenario.ts';
import { findStartFile } from './start-file.ts';

/** What Murmuration has stored about a model besides its weights. */
export interface SavedModel extends Pick<Container, 'model' | 'usage'> {
  /** The path of a `.mur` file. */
  readonly file?: string;
}

/** Planning asks for the same file many times. */
let latest: { readonly key: string; readonly saved: SavedModel | null } | null = null;

/** Describes the model that a run starts from. Null if it has none, or if that records nothing about its data. */
export async function savedModelOf(
  { start, model }: Pick<Scenario, 'start' | 'model'>,
  workingFolder: string,
): Promise<SavedModel | null> {
  const source = start === 'weights' ? model : start;
  if (typeof source !== 'string' || (start === 'weights' && zooNames.includes(source))) return null;
  try {
    const { path, head } = await findStartFile(source, workingFolder);
    const { size, mtimeMs, ino } = await stat(path);
    const key = JSON.stringify([path, size, mtimeMs, ino]);
    if (latest?.key !== key) latest = { key, saved: await read(path, head) };
    return latest.saved;
  } catch (error) {
    // Reading the weights reports the problem.
    if (isFailure(error)) return null;
    throw error;
  }
}

/** The preprocessing that a scenario's data has to follow because of `start`, if any. */
export async function startReferenceOf(scenario: Scenario, workingFolder: string): Promise<Reference | undefined> {
  const saved = await savedModelOf(scenario, workingFolder);
  if (saved === null || (scenario.newHead && saved.usage === undefined)) return undefined;
  return { ...referenceOf(saved), hasNewHead: scenario.newHead };
}

async function read(path: string, head: Uint8Array): Promise<SavedModel | null> {
  if (isCheckpoint(head)) return readCheckpointUsage(path);
  const format = modelFormatOf(path, head, { size: 0, tensors: [] });
  if (format === 'safetensors') return readSafetensorsUsage(nodeDisk, path);
  if (format === 'layers-model') {
    // Imported lazily, because it loads TensorFlow.js.
    const { readLayersUsage } = await import('../formats/interchange/read-layers-model.ts');
    return readLayersUsage(nodeDisk, path);
  }
  if (format !== 'mur') return null;
  const { model, usage } = await openContainer(path);
  return { model, ...(usage && { usage }), file: path };
}
