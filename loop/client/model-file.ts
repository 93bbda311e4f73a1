import { resolve } from 'node:path';
import { ByteStream } from '../../src/formats/mur/byte-stream.ts';
import { type FloatType, isFloatType, toFloats } from '../../src/formats/mur/named/floats.ts';
import type { IntegerGrid } from '../../src/formats/mur/named/header.ts';
import type { StoredBlock } from '../../src/formats/mur/named/named-file.ts';
import { asBytes } from '../../src/support/bytes.ts';
import { configError } from '../../src/support/errors.ts';
import { openNamedModelFile, writeNamedModelFile } from '../../src/system/named-model-file.ts';
import { shapeText } from '../sidecar/model-layout.ts';
import { type LoopTensor, listTensors, sizeOf, type WeightSource } from './loop-tensors.ts';
import type { StoredTensor } from './optimizer-state.ts';

/** What a file records about the run that a model comes from. */
export interface SavedRun {
  readonly fingerprint: string;
  readonly grids: Readonly<Record<string, IntegerGrid>>;
}

/** The fingerprint of this process's last save to each path. It is empty before `finish`. */
const savedFingerprints = new Map<string, string>();

export async function saveWeights(path: string, all: readonly LoopTensor[], run: SavedRun): Promise<void> {
  const { fingerprint } = run;
  const previous = savedFingerprints.get(resolve(path));
  // A loop may save after every epoch, so its own file needs no backup, unless it is the final model of another run.
  await writeTensors(path, all, run, previous === '' || previous === fingerprint);
  savedFingerprints.set(resolve(path), fingerprint);
}

/** @param isOwn Whether an existing file may be replaced without a backup. */
export async function writeTensors(
  path: string,
  all: readonly Pick<LoopTensor, 'name' | 'shape' | 'outputAxis' | 'read'>[],
  run: SavedRun,
  isOwn: boolean,
): Promise<void> {
  const grids = new Map(Object.entries(run.grids));
  const tensors = all.map(({ name, shape, outputAxis }) => ({
    name,
    dtype: 'F32' as const,
    shape: [...shape],
    outputAxis,
    grid: grids.get(name),
  }));
  async function* elements(): AsyncGenerator<Uint8Array> {
    for (const tensor of all) yield asBytes(await tensor.read());
  }
  await writeNamedModelFile(path, { fingerprint: run.fingerprint, tensors }, new ByteStream(elements()), isOwn);
}

/**
 * Overwrites a model or named tensors with a file that `Swarm.save` has written.
 *
 * @throws MurmurError with the code FILE_INVALID, or CONFIG_INVALID if the file has other tensors. The weights then
 *   stay as they are.
 */
export async function loadWeights(source: WeightSource, path: string): Promise<void> {
  const own = new Map(listTensors(source).map((tensor) => [tensor.name, tensor]));
  const file = await openNamedModelFile(path);
  const stored = new Map(file.tensors.map((tensor) => [tensor.name, tensor]));
  for (const name of new Set([...own.keys(), ...stored.keys()])) {
    const [ours, theirs] = [own, stored].map((side) => (side.has(name) ? shapeText(side.get(name)!.shape) : 'missing'));
    if (ours === theirs && isFloatType(stored.get(name)!.dtype)) continue;
    const problem = `${name} is ${ours} here, but ${theirs} ${stored.get(name)?.dtype ?? ''}`.trimEnd();
    const hint = 'build the model as it was when it was saved';
    throw configError('model', `${problem} in ${path}`, hint);
  }
  // Only the end of a file shows that all of it is sound, and a large model would not fit in memory twice.
  for await (const _block of file.blocks());
  await using blocks = file.blocks();
  for (const { name, dtype } of file.tensors) {
    await own.get(name)!.write((values) => fill(values, blocks, dtype as FloatType));
  }
}

/** Reads all that `writeTensors` has written. Throws FILE_INVALID. */
export async function readTensors(path: string): Promise<StoredTensor[]> {
  const file = await openNamedModelFile(path);
  await using blocks = file.blocks();
  const tensors: StoredTensor[] = [];
  for (const { name, shape, dtype } of file.tensors) {
    const values = new Float32Array(sizeOf({ shape }));
    await fill(values, blocks, dtype as FloatType);
    tensors.push({ name, shape, read: async () => values });
  }
  return tensors;
}

async function fill(values: Float32Array, blocks: AsyncGenerator<StoredBlock>, dtype: FloatType): Promise<void> {
  for (let at = 0; at < values.length;) {
    const block = toFloats((await blocks.next()).value!.bytes, dtype);
    values.set(block, at);
    at += block.length;
  }
}
