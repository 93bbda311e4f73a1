import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { encodeSafetensors } from '../../../../src/formats/safetensors/write-safetensors.ts';
import { nodeDisk } from '../../../../src/system/disk.ts';
import { readSafetensors } from '../../../../trainer/formats/interchange/read-safetensors.ts';
import { modelSpecOf } from '../../../../trainer/models/model-spec.ts';
import { failureOf } from '../../../support/failures.ts';

const input = { class_name: 'InputLayer', config: { batch_input_shape: [null, 2] } };
const modelOf = (activation: string) =>
  modelSpecOf({
    class_name: 'Sequential',
    config: { layers: [input, { class_name: 'Dense', config: { units: 2, activation } }] },
  });
const wanted = modelOf('linear');
const parameters = Float32Array.of(0.5, -1.25, 3, 0, 0.125, -8);

let path: string;
beforeAll(async () => {
  path = join(await mkdtemp(join(tmpdir(), 'murmur-tensors-')), 'a.safetensors');
});
afterAll(() => rm(join(path, '..'), { recursive: true }));

async function read(bytes: Uint8Array) {
  await writeFile(path, bytes);
  return readSafetensors(nodeDisk, path, wanted);
}

function fileOf(header: unknown, data: Uint8Array, claimed?: bigint): Uint8Array {
  const json = Buffer.from(JSON.stringify(header));
  const length = Buffer.alloc(8);
  length.writeBigUInt64LE(claimed ?? BigInt(json.length));
  return Buffer.concat([length, json, data]);
}

const flat = (tensors: readonly Float32Array[]) => tensors.flatMap((tensor) => [...tensor]);

describe('a safetensors file is read', () => {
  test('as exported, with a note that activations were not checked', async () => {
    const { tensors, topology, remarks } = await read(encodeSafetensors(wanted.layout, parameters, { model: 'a' }));
    expect(flat(tensors)).toEqual([...parameters]);
    expect(topology).toEqual(wanted.topology);
    expect(remarks).toEqual([expect.stringMatching(/activation functions/)]);
  });

  test('with the topology in its metadata', async () => {
    const own = modelOf('sigmoid').topology;
    const bytes = encodeSafetensors(wanted.layout, parameters, { topology: JSON.stringify(own) });
    expect(await read(bytes)).toMatchObject({ topology: own, remarks: [] });
  });

  test.each([
    ['F64', 8, (data: Buffer, value: number, at: number) => data.writeDoubleLE(value, at)],
    [
      'F16',
      2,
      (data: Buffer, value: number, at: number) => data.set(new Uint8Array(Float16Array.of(value).buffer), at),
    ],
    [
      'BF16',
      2,
      (data: Buffer, value: number, at: number) => {
        const single = Buffer.alloc(4);
        single.writeFloatBE(value);
        data.writeUInt16LE(single.readUInt16BE(), at);
      },
    ],
  ])('in %s', async (dtype, size, write) => {
    const data = Buffer.alloc(6 * size);
    parameters.forEach((value, i) => write(data, value, i * size));
    const header = {
      'dense_1/bias': { dtype, shape: [2], data_offsets: [4 * size, 6 * size] },
      'dense_1/kernel': { dtype, shape: [2, 2], data_offsets: [0, 4 * size] },
    };
    expect(flat((await read(fileOf(header, data))).tensors)).toEqual([...parameters]);
  });
});

describe('a safetensors file is rejected', () => {
  const kernel = { dtype: 'F32', shape: [2, 2], data_offsets: [0, 16] };
  const bias = { dtype: 'F32', shape: [2], data_offsets: [16, 24] };
  const both = (change: object) =>
    fileOf({ 'dense_1/kernel': { ...kernel, ...change }, 'dense_1/bias': bias }, new Uint8Array(24));
  test.each([
    [
      'of others, told which names are expected',
      fileOf({ 'fc.weight': kernel }, new Uint8Array(16)),
      /no tensor dense_1\/kernel; .*dense_1\/kernel \[2, 2\], dense_1\/bias \[2\]/,
    ],
    ['of another shape', both({ shape: [4, 1] }), /shape \[4,1\], but the model expects \[2,2\]/],
    ['of whole numbers', both({ dtype: 'I32' }), /has dtype I32, but only F64, F32/],
    ['with data past its end', both({ data_offsets: [16, 32] }), /has invalid data offsets/],
    ['with data before its beginning', both({ data_offsets: [-16, 0] }), /cannot|not a valid safetensors/],
    ['with a header past its end', fileOf({}, new Uint8Array(0), 2n ** 63n), /header length of 9223372036854775808/],
    ['that is empty', new Uint8Array(0), /header length of 0/],
    [
      'without a header in JSON',
      Buffer.concat([both({}).subarray(0, 8), Buffer.alloc(400)]),
      /not a valid safetensors/,
    ],
  ])('%s', async (_name, bytes, problem) => {
    const { message } = await failureOf(read(bytes), 'FILE_INVALID');
    expect(message).toMatch(problem);
    expect(message).not.toContain('\n');
  });
});
