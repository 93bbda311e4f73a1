import * as z from 'zod';
import type { TensorSlot } from '../../../src/config/variable-layout.ts';
import { isFailure, MurmurError } from '../../../src/support/errors.ts';
import type { Disk } from '../../../src/system/disk.ts';
import { MAX_PARAMETERS, type ModelSpec, modelSpecOf } from '../../models/model-spec.ts';
import type { Container } from '../mur/container.ts';
import type { ImportedModel } from './read-layers-model.ts';
import { usageFromMetadata } from './usage-metadata.ts';

/** The same limit as the safetensors library. The header may embed a tokenizer. */
const MAX_HEADER_BYTES = 100_000_000;
/** The file size limit: the length prefix, the header and the largest model in float64. */
const MAX_BYTES = 8 + MAX_HEADER_BYTES + 8 * MAX_PARAMETERS;
/** The most tensors to list in an error message. */
const MAX_NAMED = 6;

const entrySchema = z.object({
  dtype: z.string(),
  shape: z.array(z.int().min(0)),
  data_offsets: z.tuple([z.int().min(0), z.int().min(0)]),
});
const headerSchema = z.object({ __metadata__: z.record(z.string(), z.string()).default({}) }).catchall(z.unknown());

/** The element size and reader function for each supported dtype. */
const dtypes: ReadonlyMap<string, readonly [bytes: number, read: (view: DataView, at: number) => number]> = new Map([
  ['F64', [8, (view: DataView, at: number) => view.getFloat64(at, true)]],
  ['F32', [4, (view: DataView, at: number) => view.getFloat32(at, true)]],
  ['F16', [2, (view: DataView, at: number) => view.getFloat16(at, true)]],
  ['BF16', [2, (view: DataView, at: number) => bfloatValue(view.getUint16(at, true))]],
]);

/**
 * Reads a safetensors file that uses the tensor names written by `encodeSafetensors`.
 *
 * @param wanted the model to assume if the file's metadata has no topology
 * @throws FILE_INVALID
 */
export function readSafetensors(disk: Disk, path: string, wanted: ModelSpec): Promise<ImportedModel> {
  return withFile(disk, path, ({ __metadata__: metadata, ...entries }, data) => {
    const { topology } = metadata;
    const spec = topology === undefined ? wanted : modelSpecOf(JSON.parse(topology));
    const { tensors } = spec.layout;
    const missing = tensors.find(({ name }) => !Object.hasOwn(entries, name));
    if (missing) {
      throw invalid(path, `has no tensor ${missing.name}`, `use these tensor names and shapes: ${namesOf(tensors)}`);
    }
    return {
      topology: spec.topology,
      tensors: tensors.map((slot) => tensorOf(slot, entries[slot.name], data)),
      remarks:
        topology === undefined
          ? ["does not record its activation functions, so those of this run's model are used"]
          : [],
    };
  });
}

/** Reads what `murmur export` has recorded about a model's data, or returns null. Throws FILE_INVALID. */
export function readSafetensorsUsage(disk: Disk, path: string): Promise<Pick<Container, 'model' | 'usage'> | null> {
  return withFile(disk, path, ({ __metadata__: { topology, preparation, ...metadata } }) => {
    if (topology === undefined || preparation === undefined) return null;
    const usage = usageFromMetadata({ ...metadata, preparation: JSON.parse(preparation) });
    return usage && { model: { name: 'model', topology: modelSpecOf(JSON.parse(topology)).topology }, usage };
  });
}

/** Passes a file's header and data to `read`, and converts any error to FILE_INVALID. */
async function withFile<T>(
  disk: Disk,
  path: string,
  read: (header: z.output<typeof headerSchema>, data: DataView) => T,
): Promise<T> {
  const bytes = await disk.read(path, MAX_BYTES).catch((error: unknown) => {
    throw isFailure(error) ? invalid(path, `is unreadable or larger than ${MAX_BYTES} bytes`, SOURCE_HINT) : error;
  });
  if (bytes === null) throw invalid(path, 'does not exist', SOURCE_HINT);
  try {
    const { header, data } = split(bytes);
    return read(headerSchema.parse(header), data);
  } catch (error) {
    if (isFailure(error, 'FILE_INVALID')) throw error;
    const problem = error instanceof z.ZodError ? error.issues[0]!.message : (error as Error).message.split('\n')[0]!;
    throw invalid(path, `is not a valid safetensors file: ${problem}`, SOURCE_HINT);
  }
}

const SOURCE_HINT = 'create the file again, for example with murmur export --to safetensors';

/** Lists the expected tensor names and shapes, for use in a hint. */
export function namesOf(tensors: readonly TensorSlot[]): string {
  const named = tensors.slice(0, MAX_NAMED).map(({ name, shape }) => `${name} [${shape.join(', ')}]`);
  const rest = tensors.length > MAX_NAMED ? `, and so on for all ${tensors.length}` : '';
  return `${named.join(', ')}${rest}`;
}

function split(bytes: Uint8Array): { header: unknown; data: DataView } {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const length = bytes.length < 8 ? 0n : view.getBigUint64(0, true);
  if (length < 2n || length > BigInt(Math.min(MAX_HEADER_BYTES, bytes.length - 8))) {
    throw new RangeError(`the header length of ${length} bytes is invalid`);
  }
  const start = 8 + Number(length);
  const header = JSON.parse(Buffer.from(bytes.subarray(8, start)).toString());
  return { header, data: new DataView(bytes.buffer, bytes.byteOffset + start, bytes.length - start) };
}

function tensorOf({ name, shape, size }: TensorSlot, entry: unknown, data: DataView): Float32Array {
  const { dtype, shape: found, data_offsets } = entrySchema.parse(entry);
  if (found.join() !== shape.join()) throw new Error(`${name} has shape [${found}], but the model expects [${shape}]`);
  const [from, to] = data_offsets;
  const known = dtypes.get(dtype);
  if (!known) throw new Error(`${name} has dtype ${dtype}, but only ${[...dtypes.keys()].join(', ')} are supported`);
  const [bytes, read] = known;
  if (to - from !== bytes * size || to > data.byteLength) throw new Error(`${name} has invalid data offsets`);
  return Float32Array.from({ length: size }, (_, i) => read(data, from + bytes * i));
}

const scratch = new DataView(new ArrayBuffer(4));

/** Decodes a bfloat16, which is the upper half of a float32. */
function bfloatValue(bits: number): number {
  scratch.setUint32(0, bits * 2 ** 16);
  return scratch.getFloat32(0);
}

function invalid(file: string, problem: string, hint: string): MurmurError {
  return new MurmurError({ code: 'FILE_INVALID', file, field: 'weights', problem, hint });
}
