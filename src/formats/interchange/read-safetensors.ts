import * as z from 'zod';
import { halfValue } from '../../entropy-coding/half.ts';
import type { TensorSlot } from '../../models/layout.ts';
import { MAX_PARAMETERS, type ModelSpec, modelSpecOf } from '../../models/model-spec.ts';
import type { Disk } from '../../support/disk.ts';
import { isFailure, MurmurError } from '../../support/errors.ts';
import type { ForeignModel } from './read-layers-model.ts';

/** As the format's own library has it: a tokenizer may stand there. */
const MAX_HEADER_BYTES = 100_000_000;
/** In 64 bits each, with the length of the header before them. */
const MAX_BYTES = 8 + MAX_HEADER_BYTES + 8 * MAX_PARAMETERS;
/** How many tensors an error names. */
const MAX_NAMED = 6;

const entrySchema = z.object({
  dtype: z.string(),
  shape: z.array(z.int().min(0)),
  data_offsets: z.tuple([z.int().min(0), z.int().min(0)]),
});
const headerSchema = z.object({ __metadata__: z.record(z.string(), z.string()).default({}) }).catchall(z.unknown());

/** By data type: the bytes of an entry, and how one is read. */
const dtypes: ReadonlyMap<string, readonly [bytes: number, read: (view: DataView, at: number) => number]> = new Map([
  ['F64', [8, (view: DataView, at: number) => view.getFloat64(at, true)]],
  ['F32', [4, (view: DataView, at: number) => view.getFloat32(at, true)]],
  ['F16', [2, (view: DataView, at: number) => halfValue(view.getUint16(at, true))]],
  ['BF16', [2, (view: DataView, at: number) => bfloatValue(view.getUint16(at, true))]],
]);

/**
 * Reads weights in the safetensors format, named as `encodeSafetensors` names them. Where the file says of which model they are, that
 * is theirs, else the run's.
 *
 * @param wanted the run's model
 * @throws FILE_INVALID
 */
export async function readSafetensors(disk: Disk, path: string, wanted: ModelSpec): Promise<ForeignModel> {
  const bytes = await disk.read(path, MAX_BYTES).catch((error: unknown) => {
    throw isFailure(error) ? invalid(path, `cannot be read, or has more than ${MAX_BYTES} bytes`, SOURCE_HINT) : error;
  });
  if (bytes === null) throw invalid(path, 'is not there', SOURCE_HINT);
  try {
    const { header, data } = split(bytes);
    const { __metadata__: metadata, ...entries } = headerSchema.parse(header);
    const { topology } = metadata;
    const spec = topology === undefined ? wanted : modelSpecOf(JSON.parse(topology));
    const { tensors } = spec.layout;
    const missing = tensors.find(({ name }) => !Object.hasOwn(entries, name));
    if (missing) throw invalid(path, `has no tensor ${missing.name}`, `name its tensors ${namesOf(tensors)}`);
    return {
      topology: spec.topology,
      tensors: tensors.map((slot) => tensorOf(slot, entries[slot.name], data)),
      remarks:
        topology === undefined ? ["does not say which activations its weights are for: the run's are taken"] : [],
    };
  } catch (error) {
    if (isFailure(error, 'FILE_INVALID')) throw error;
    const problem = error instanceof z.ZodError ? error.issues[0]!.message : (error as Error).message.split('\n')[0]!;
    throw invalid(path, `is no safetensors file that can be read: ${problem}`, SOURCE_HINT);
  }
}

const SOURCE_HINT = 'write it anew, for example with murmur export --to safetensors';

/**
 * The names and shapes that a model's weights have in a safetensors file, for who must write one.
 */
export function namesOf(tensors: readonly TensorSlot[]): string {
  const named = tensors.slice(0, MAX_NAMED).map(({ name, shape }) => `${name} [${shape.join(', ')}]`);
  const rest = tensors.length > MAX_NAMED ? `, and so on for all ${tensors.length}` : '';
  return `${named.join(', ')}${rest}`;
}

function split(bytes: Uint8Array): { header: unknown; data: DataView } {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const length = bytes.length < 8 ? 0n : view.getBigUint64(0, true);
  if (length < 2n || length > BigInt(Math.min(MAX_HEADER_BYTES, bytes.length - 8))) {
    throw new RangeError(`its header claims ${length} bytes`);
  }
  const start = 8 + Number(length);
  const header = JSON.parse(Buffer.from(bytes.subarray(8, start)).toString());
  return { header, data: new DataView(bytes.buffer, bytes.byteOffset + start, bytes.length - start) };
}

function tensorOf({ name, shape, size }: TensorSlot, entry: unknown, data: DataView): Float32Array {
  const { dtype, shape: found, data_offsets } = entrySchema.parse(entry);
  if (found.join() !== shape.join()) throw new Error(`${name} has the shape [${found}], and [${shape}] is the model's`);
  const [from, to] = data_offsets;
  const known = dtypes.get(dtype);
  if (!known) throw new Error(`${name} is in ${dtype}, and known are ${[...dtypes.keys()].join(', ')}`);
  const [bytes, read] = known;
  if (to - from !== bytes * size || to > data.byteLength) throw new Error(`${name} does not lie where it should`);
  return Float32Array.from({ length: size }, (_, i) => read(data, from + bytes * i));
}

const scratch = new DataView(new ArrayBuffer(4));

/** The upper half of a float32. */
function bfloatValue(bits: number): number {
  scratch.setUint32(0, bits * 2 ** 16);
  return scratch.getFloat32(0);
}

function invalid(file: string, problem: string, hint: string): MurmurError {
  return new MurmurError({ code: 'FILE_INVALID', file, field: 'weights', problem, hint });
}
