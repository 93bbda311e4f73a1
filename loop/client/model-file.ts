import { resolve } from 'node:path';
import { type FloatType, isFloatType, toFloats } from '../../src/formats/mur/named/floats.ts';
import { ELEMENT_BYTES, entriesOf, type IntegerGrid } from '../../src/formats/mur/named/header.ts';
import type { UnreadBlock } from '../../src/formats/mur/named/named-file.ts';
import { asBytes } from '../../src/support/bytes.ts';
import { configError } from '../../src/support/errors.ts';
import { countProgress } from '../../src/support/progress.ts';
import { type NamedModelFile, openNamedModelFile, writeNamedModelFile } from '../../src/system/named-model-file.ts';
import { yieldWhenDue } from '../../src/system/yield-when-due.ts';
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
  let unread: Uint8Array = new Uint8Array(0);
  const readElements = async (into: Uint8Array, index: number) => {
    if (unread.length === 0) unread = asBytes(await all[index]!.read());
    into.set(unread.subarray(0, into.length));
    unread = unread.subarray(into.length);
  };
  await writeNamedModelFile(path, { fingerprint: run.fingerprint, tensors }, readElements, isOwn);
}

/**
 * Overwrites a model or named tensors with a file that `Swarm.save` has written.
 *
 * @throws MurmurError with the code FILE_INVALID, or CONFIG_INVALID if the file has other tensors. The weights then
 *   stay as they are.
 */
export async function loadWeights(source: WeightSource, path: string): Promise<void> {
  const own = new Map(listTensors(source).map((tensor) => [tensor.name, tensor]));
  using file = await openNamedModelFile(path);
  const stored = new Map(file.tensors.map((tensor) => [tensor.name, tensor]));
  for (const name of new Set([...own.keys(), ...stored.keys()])) {
    const [ours, theirs] = [own, stored].map((side) => (side.has(name) ? shapeText(side.get(name)!.shape) : 'missing'));
    if (ours === theirs && isFloatType(stored.get(name)!.dtype)) continue;
    const problem = `${name} is ${ours} here, but ${theirs} ${stored.get(name)?.dtype ?? ''}`.trimEnd();
    const hint = 'build the model as it was when it was saved';
    throw configError('model', `${problem} in ${path}`, hint);
  }
  for await (const { name, fill } of tensorsIn(file)) await own.get(name)!.write(fill);
}

/** Reads all that `writeTensors` has written. Throws FILE_INVALID. */
export async function readTensors(path: string): Promise<StoredTensor[]> {
  using file = await openNamedModelFile(path);
  const tensors: StoredTensor[] = [];
  for await (const { name, shape, fill } of tensorsIn(file)) {
    const values = new Float32Array(sizeOf({ shape }));
    await fill(values);
    tensors.push({ name, shape, read: async () => values });
  }
  return tensors;
}

/** Checks the whole file, and then yields each tensor with a function that reads its values. */
async function* tensorsIn(file: NamedModelFile) {
  const blocks = Map.groupBy(await file.check(), ({ tensor }) => tensor);
  using progress = countProgress('loading the model', 'parameter', entriesOf(file));
  for (const [index, { name, shape, dtype }] of file.tensors.entries()) {
    const fill = async (values: Float32Array) => {
      let at = 0;
      for (const block of blocks.get(index) ?? []) {
        const count = block.byteLength / ELEMENT_BYTES[dtype];
        await readFloats(block, dtype as FloatType, values.subarray(at, at + count));
        at += count;
        progress.advance(count);
        await yieldWhenDue();
      }
    };
    yield { name, shape, fill };
  }
}

async function readFloats(block: UnreadBlock, dtype: FloatType, into: Float32Array): Promise<void> {
  const elements = dtype === 'F32' ? asBytes(into) : new Uint8Array(block.byteLength);
  await block.readInto(elements);
  if (dtype !== 'F32') into.set(toFloats(elements, dtype));
}
