import { existsSync } from 'node:fs';
import { open, stat } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { configError } from '../../src/support/errors.ts';
import { nodeDisk } from '../../src/system/disk.ts';
import { refuseHuggingFaceModel } from '../formats/interchange/hugging-face.ts';
import { conversionHint, HEAD_BYTES } from '../formats/interchange/model-formats.ts';

const KNOWN_HINT = 'use a .mur file, a checkpoint, a TensorFlow.js model.json, or a .safetensors file';

/** Finds the file that `start` names, and reads its first bytes. Throws CONFIG_INVALID. */
export async function findStartFile(start: string, workingFolder: string): Promise<{ path: string; head: Uint8Array }> {
  await refuseHuggingFaceModel(nodeDisk, resolve(workingFolder, start), 'start');
  const path = await fileAt(start, workingFolder);
  return { path, head: await headOf(path) };
}

/** Resolves `start` to a file. A folder may contain a converted model or a peer's checkpoint. */
async function fileAt(start: string, workingFolder: string): Promise<string> {
  const path = resolve(workingFolder, start);
  const found = await stat(path).catch(() => null);
  if (found === null) throw configError('start', `${path} does not exist`, KNOWN_HINT);
  if (!found.isDirectory()) return path;
  const has = (name: string) => existsSync(join(path, name));
  if (has('model.json')) return join(path, 'model.json');
  if (has('identity.key')) return join(path, 'checkpoint');
  if (has('model.safetensors')) return join(path, 'model.safetensors');
  if (has('saved_model.pb'))
    throw configError('start', `${start} is a SavedModel`, conversionHint(start, 'keras_saved_model'));
  throw configError('start', `${start} is a folder without a model.json`, KNOWN_HINT);
}

async function headOf(path: string): Promise<Uint8Array> {
  await using file = await open(path).catch((error: NodeJS.ErrnoException) => {
    throw configError('start', `${path} cannot be read (${error.code})`, KNOWN_HINT);
  });
  const { buffer, bytesRead } = await file.read(new Uint8Array(HEAD_BYTES), 0, HEAD_BYTES, 0);
  return buffer.subarray(0, bytesRead);
}
