import { asBytes } from '../../support/bytes.ts';
import { type FloatType, fromFloats } from '../mur/named/floats.ts';
import { type NamedHeader, type NamedTensor, namesOf } from '../mur/named/header.ts';
import type { StoredBlock } from '../mur/named/named-file.ts';
import { safetensorsHeader } from './write-safetensors.ts';

type Source = NamedHeader & { blocks(): AsyncIterable<StoredBlock> };

/** The widths that compressed-tensors packs into 32-bit words, and that inference engines run. */
const PACKED_BITS = [4, 8];
const WEIGHT = '.weight';

/** Returns the weights of linear layers that are on an integer grid throughout, and are not tied. */
export async function packableTensors(source: Source): Promise<ReadonlySet<NamedTensor>> {
  const isLinear = ({ name, aliases, shape, outputAxis }: NamedTensor) =>
    name.endsWith(WEIGHT) && !aliases?.length && shape.length === 2 && outputAxis === 'first';
  const packable = new Set(
    source.tensors.filter((each) => isLinear(each) && PACKED_BITS.includes(each.grid?.bits ?? 0)),
  );
  for await (const { tensor, quantized } of source.blocks()) if (!quantized) packable.delete(source.tensors[tensor]!);
  return packable;
}

/**
 * Serializes named tensors as safetensors, under the names of the model's `state_dict`.
 *
 * @param packed The tensors to write in the `pack-quantized` format of compressed-tensors.
 */
export async function* exportSafetensors(source: Source, packed: ReadonlySet<NamedTensor>): AsyncGenerator<Uint8Array> {
  const { tensors, fingerprint } = source;
  const described = tensors.flatMap((each) =>
    packed.has(each) ? packedParts(each) : namesOf(each).map((name) => ({ ...each, name })),
  );
  yield safetensorsHeader(described, { format: 'pt', fingerprint });
  // What follows the blocks of the current tensor: its scales and shape, or a copy for each alias.
  let held: Uint8Array[] = [];
  let current: NamedTensor | undefined;
  const rest = () => {
    if (current === undefined) return [];
    if (packed.has(current)) return [...held, asBytes(BigInt64Array.from(current.shape, BigInt))];
    return (current.aliases ?? []).flatMap(() => held);
  };
  for await (const { tensor: index, bytes, quantized } of source.blocks()) {
    const tensor = tensors[index]!;
    if (tensor !== current) {
      yield* rest();
      [held, current] = [[], tensor];
    }
    if (packed.has(tensor)) held.push(fromFloats(quantized!.scales, tensor.dtype as FloatType));
    else if (tensor.aliases?.length) held.push(bytes);
    yield packed.has(tensor) ? packRows(quantized!.integers, tensor) : bytes;
  }
  yield* rest();
}

/** Returns the `quantization_config` of a Hugging Face `config.json`. */
export function quantizationConfig({ tensors }: NamedHeader, packed: ReadonlySet<NamedTensor>): object {
  const groups = new Map<string, { targets: string[]; weights: object }>();
  const groupSizes = new Set(
    [...packed].flatMap(({ shape, grid }) => (grid!.groupSize < shape[1]! ? grid!.groupSize : [])),
  );
  for (const { name, shape, grid } of packed) {
    const isChannel = grid!.groupSize === shape[1] && !groupSizes.has(grid!.groupSize);
    const grouping = isChannel ? { strategy: 'channel' } : { strategy: 'group', group_size: grid!.groupSize };
    const weights = { num_bits: grid!.bits, type: 'int', symmetric: true, ...grouping };
    groups.getOrInsert(JSON.stringify(weights), { targets: [], weights }).targets.push(name.slice(0, -WEIGHT.length));
  }
  return {
    quant_method: 'compressed-tensors',
    format: 'pack-quantized',
    quantization_status: 'compressed',
    // Otherwise transformers unpacks the weights in the first forward pass, which is too late for models such as T5.
    // While loading, it can unpack only one scheme.
    dequantize: groups.size === 1,
    config_groups: Object.fromEntries([...groups.values()].map((group, index) => [`group_${index}`, group])),
    ignore: tensors
      .filter((each) => !packed.has(each) && mayBeLinear(each))
      .flatMap(namesOf)
      .filter((name) => name.endsWith(WEIGHT))
      .map((name) => name.slice(0, -WEIGHT.length)),
  };
}

/** An output layer that is tied to an embedding has no output axis. */
function mayBeLinear({ shape, outputAxis, aliases = [] }: NamedTensor): boolean {
  return shape.length === 2 && (outputAxis !== undefined || aliases.length > 0);
}

function packedParts(tensor: NamedTensor): NamedTensor[] {
  const { name, dtype, shape, grid } = tensor;
  return [
    { name: `${name}_packed`, dtype: 'I32', shape: [shape[0]!, wordsPerRow(tensor)] },
    { name: `${name}_scale`, dtype, shape: [shape[0]!, shape[1]! / grid!.groupSize] },
    { name: `${name}_shape`, dtype: 'I64', shape: [2] },
  ];
}

function wordsPerRow({ shape, grid }: NamedTensor): number {
  return Math.ceil((shape[1]! * grid!.bits) / 32);
}

/** Packs the integers of each row from the lowest bits up, with an offset that makes them unsigned. */
function packRows(integers: Int8Array, tensor: NamedTensor): Uint8Array {
  const [columns, { bits }, perRow] = [tensor.shape[1]!, tensor.grid!, wordsPerRow(tensor)];
  const words = new Uint32Array((integers.length / columns) * perRow);
  for (let at = 0, first = 0; at < integers.length; first += perRow) {
    for (let bit = 0; bit < columns * bits; bit += bits) {
      words[first + (bit >>> 5)]! |= (integers[at++]! + (1 << (bits - 1))) << (bit & 31);
    }
  }
  return asBytes(words);
}
