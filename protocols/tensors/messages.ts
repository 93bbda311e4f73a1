import * as z from 'zod';
import { MAX_PEERS } from '../../src/config/swarm-config.ts';
import { packTuple } from '../flat-tuple.ts';
import { countField, decodeTuple, hexField, listField } from '../tuples.ts';

/** The protocol with which sidecars describe their tensors to each other and copy them. See README.md. */
export const TENSORS_PROTOCOL = '/murmuration/tensors/1';
export const MAX_TENSORS = 60_000;
export const MAX_TENSOR_NAME_LENGTH = 512;
export const MAX_TENSOR_RANK = 16;
export const MAX_RUN_NAME_LENGTH = 256;
/** Number of evenly spaced values by which peers compare a tensor that they do not train. */
export const PROBE_VALUES = 8;
/** Enough for `MAX_TENSORS` tensors with names of the usual length. */
export const MAX_DESCRIPTION_BYTES = 2 ** 24;
export const MAX_REQUEST_BYTES = 128;
/** The bits per weight of a model that is not compressed. */
export const DENSE_BITS = 32;
const DIGEST_BYTES = 32;

/** Each region is a list of tensors, concatenated as 32-bit words. */
export const regionNames = ['start', 'constants', 'buffers'] as const;
export type RegionName = (typeof regionNames)[number];

export interface DescribedTensor {
  readonly name: string;
  readonly shape: readonly number[];
  /** Evenly spaced values of a constant, the checksum of an integer buffer, the scale of a LoRA factor, or a statistic's sample count. */
  readonly probe: readonly number[];
  /** For a quantized constant, the largest rounding error of its probe. */
  readonly tolerance?: number | undefined;
}

export interface RegionDescription {
  readonly tensors: readonly DescribedTensor[];
  /** The SHA-256 of the region's content, or null if the peer cannot serve it. */
  readonly digest: string | null;
}

/** How firmly a peer is committed to its initial weights, from the least to the most. */
export const precedences = ['rounded', 'fresh', 'restored', 'settled'] as const;
export type Precedence = (typeof precedences)[number];

/** How a peer was started. */
export interface Launch {
  /** The name that the user gave the run, if any. */
  readonly name: string | null;
  readonly script: string;
  /** The step of the checkpoint that the loop loaded before it joined, or 0. */
  readonly step: number;
}

/** What a peer holds. */
export interface Replica {
  /** The mean bits per weight at the end of the run. */
  readonly bits: number;
  /** Whether the loop's own initial weights already have the replica's sparsity. */
  readonly isPruned: boolean;
}

export interface Description {
  /** The number of peers that it was started for. */
  readonly peers: number;
  readonly shard: number | null;
  readonly precedence: Precedence;
  readonly regions: Readonly<Record<RegionName, RegionDescription>>;
  /** Omitted in checkpoints. */
  readonly launch?: Launch | undefined;
  /** Present if the peer compresses its replica. Sent only with `launch`. */
  readonly replica?: Replica | undefined;
}

export type TensorsRequest =
  | { readonly kind: 'describe' }
  /** Requests a region from byte `offset` on. The source refuses if the region has another digest. */
  | { readonly kind: 'fetch'; readonly region: RegionName; readonly digest: string; readonly offset: number };

const DESCRIBE = 0;
const FETCH = 1;

const requestSchema = z.union([
  z.tuple([z.literal(DESCRIBE)]),
  z.tuple([z.literal(FETCH), z.enum(regionNames), hexField(DIGEST_BYTES), countField]),
]);
/** A tensor is a flat list: its name, its rank, its shape, its probe, and after a full probe perhaps its tolerance. */
const tensorField = z
  .tuple([z.string().max(MAX_TENSOR_NAME_LENGTH), z.int().min(0).max(MAX_TENSOR_RANK)], z.number())
  .refine(([, rank, ...numbers]) => numbers.length <= rank + PROBE_VALUES + 1, 'has too long a probe')
  .transform(([name, rank, ...numbers]): DescribedTensor => {
    const tolerance = numbers[rank + PROBE_VALUES];
    const probe = numbers.slice(rank, rank + PROBE_VALUES);
    return { name, shape: numbers.slice(0, rank), probe, ...(tolerance !== undefined && { tolerance }) };
  })
  .refine(({ shape }) => shape.every((side) => countField.safeParse(side).success), 'has an invalid shape');
const regionFields = [listField(tensorField, MAX_TENSORS), hexField(DIGEST_BYTES).nullable()] as const;
const nameField = z.string().max(MAX_RUN_NAME_LENGTH);
const descriptionSchema = z.tuple([
  z.int().min(1).max(MAX_PEERS),
  z.int().min(0).max(MAX_PEERS).nullable(),
  z.enum(precedences),
  ...regionFields,
  ...regionFields,
  ...regionFields,
  z.tuple([nameField.nullable(), nameField, countField]).optional(),
  z.tuple([z.number().min(0).max(DENSE_BITS), z.literal([0, 1])]).optional(),
]);
/** The values and lists of one tensor, for each region that it may appear in. */
const MAX_DESCRIPTION_TOKENS = 2 * MAX_TENSORS * (4 + MAX_TENSOR_RANK + PROBE_VALUES);

export function encodeRequest(request: TensorsRequest): Uint8Array {
  if (request.kind === 'describe') return packTuple([DESCRIBE]);
  return packTuple([FETCH, request.region, Buffer.from(request.digest, 'hex'), request.offset]);
}

/** Throws MESSAGE_INVALID. */
export function decodeRequest(bytes: Uint8Array): TensorsRequest {
  const fields = decodeTuple('tensors request', bytes, requestSchema, MAX_REQUEST_BYTES);
  if (fields[0] === DESCRIBE) return { kind: 'describe' };
  return { kind: 'fetch', region: fields[1], digest: fields[2], offset: fields[3] };
}

export function encodeDescription({ peers, shard, precedence, regions, launch, replica }: Description): Uint8Array {
  const packed = regionNames.flatMap((region) => {
    const { tensors, digest } = regions[region];
    return [
      tensors.map(({ name, shape, probe, tolerance }) => [
        name,
        shape.length,
        ...shape,
        ...probe,
        ...(tolerance === undefined ? [] : [tolerance]),
      ]),
      digest && Buffer.from(digest, 'hex'),
    ];
  });
  return packTuple([
    peers,
    shard,
    precedence,
    ...packed,
    ...(launch ? [[launch.name, launch.script, launch.step]] : []),
    ...(launch && replica ? [[replica.bits, Number(replica.isPruned)]] : []),
  ]);
}

/** Throws MESSAGE_INVALID. */
export function decodeDescription(bytes: Uint8Array): Description {
  const fields = decodeTuple('tensors', bytes, descriptionSchema, MAX_DESCRIPTION_BYTES, MAX_DESCRIPTION_TOKENS);
  const [peers, shard, precedence] = fields;
  const start = { tensors: fields[3], digest: fields[4] };
  const constants = { tensors: fields[5], digest: fields[6] };
  const buffers = { tensors: fields[7], digest: fields[8] };
  const launch = fields[9] && { name: fields[9][0], script: fields[9][1], step: fields[9][2] };
  const replica = fields[10] && { bits: fields[10][0], isPruned: fields[10][1] === 1 };
  const optional = { ...(launch && { launch }), ...(replica && { replica }) };
  return { peers, shard, precedence, regions: { start, constants, buffers }, ...optional };
}
