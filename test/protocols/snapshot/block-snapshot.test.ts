import { expect, test } from 'vitest';
import { BlockSnapshotReader, encodeBlockSnapshot } from '../../../protocols/snapshot/block-snapshot.ts';
import { snapshotHashSeed as hashSeed, snapshotFromZero } from '../../support/snapshots.ts';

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
