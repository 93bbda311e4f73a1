import { expect, test } from 'vitest';
import { BlockSnapshotReader, encodeBlockSnapshot } from '../../../protocols/snapshot/block-snapshot.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { joinPieces } from '../../../src/support/spool.ts';
import { snapshotHashSeed as hashSeed, randomReplica, snapshotFromZero } from '../../support/snapshots.ts';

const parameters = 2 ** 18 + 5;
const snapshot = snapshotFromZero(parameters);
const pieces = [...encodeBlockSnapshot(snapshot)];
const bytes = Buffer.concat(pieces);

function decode(encoded: Uint8Array, size = parameters) {
  const reader = new BlockSnapshotReader(encoded, { parameters: size, hashSeed });
  const values = new Int32Array(size);
  for (const block of reader.blocks()) values.set(block.values, block.offset);
  return { ...reader.origins, values };
}

test('a snapshot of several blocks decodes to the same sum', () => {
  const { values, ...origins } = decode(bytes);
  expect(pieces).toHaveLength(3);
  expect(origins).toEqual({ vector: snapshot.vector, fingerprints: snapshot.fingerprints });
  expect(values.every((value, i) => value === snapshot.values[i])).toBe(true);
});

test('a snapshot that is truncated, padded, altered or of another model is refused', () => {
  const altered = Buffer.concat([...encodeBlockSnapshot({ ...snapshot, values: snapshot.values.with(3, 12_345) })]);
  expect(() => decode(bytes.subarray(0, -1))).toThrow(/truncated/);
  expect(() => decode(Buffer.concat([bytes, Buffer.of(0)]))).toThrow(/bytes after the last block/);
  expect(() => decode(altered)).toThrow(/fingerprint/);
  expect(() => decode(bytes, parameters + 1)).toThrow(/but the model has/);
});

test('a snapshot holds the change since the initial weights, and is refused with any others', () => {
  const { start, snapshot: sum } = randomReplica(seededRandom('start'), { size: 50, origins: 2, updates: 3 });
  const read = (from?: Int32Array, encoded = sum) => [
    ...new BlockSnapshotReader(joinPieces(encodeBlockSnapshot(encoded, start)), {
      parameters: 50,
      hashSeed,
      start: from,
    }).blocks(),
  ];
  expect(read(start)).toEqual([{ offset: 0, values: sum.values }]);
  expect(() => read(start.with(3, 1))).toThrow(/initial weights differ/);
  expect(() => read()).toThrow(/initial weights differ/);
  expect(() => read(start, { ...sum, values: sum.values.with(0, 2 ** 30 + 1) })).toThrow(/out of range/);
});

test('a snapshot keeps the carries, which must lie within the model', () => {
  const withCarry = (index: number) => joinPieces(encodeBlockSnapshot({ ...snapshot, carries: [[index, -3]] }));
  expect(decode(withCarry(7)).carries).toEqual([[7, -3]]);
  expect(() => decode(withCarry(parameters))).toThrow(/carries/);
});
