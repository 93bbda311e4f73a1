import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { packTuple, unpackTuple } from '../../../protocols/flat-tuple.ts';
import { type Random, seededRandom } from '../../../src/support/random.ts';
import { joinPieces } from '../../../src/support/spool.ts';
import { checkpointOf, readCheckpoint } from '../../support/checkpoints.ts';
import { encodeVersion1Snapshot, snapshotHashSeed as hashSeed, randomReplica } from '../../support/snapshots.ts';
import type { FuzzTarget } from '../fuzz.ts';
import { hostileTuple, mutatedBytes } from '../mutations.ts';

const SIZE = 20;
const { start, snapshot } = randomReplica(seededRandom('checkpoint'), { size: SIZE, origins: 2, updates: 3 });
const sha256 = (bytes: Uint8Array) => createHash('sha256').update(bytes).digest();

const sample = checkpointOf(snapshot, start);
const bodyAt = 12 + Buffer.from(sample).readUInt32BE(8);
const headFields = unpackTuple(sample.subarray(12, bodyAt), 1000)!;
const floats = new Uint8Array(new Float32Array(SIZE).fill(0.25).buffer);
const version3State = [2, 9, 70, 1e12, [], [], floats, floats, encodeVersion1Snapshot(snapshot, start)];
const version3Fields = [new Uint8Array(32), 1, 9, 640, [['peer-2', 320]], packTuple(version3State), Buffer.from('{}')];

/** Most files have a correct checksum, so that the parsers behind it are reached. */
function hostileCheckpoint(random: Random): Uint8Array {
  const body = sample.subarray(bodyAt, -32);
  switch (random.below(5)) {
    case 0:
      return mutatedBytes(random, sample, [sample]);
    case 1:
      return current(hostileTuple(random, [headFields]), body);
    case 2:
      return current(packTuple(headFields), mutatedBytes(random, body, [body]));
    case 3:
      return version3(hostileTuple(random, [version3Fields]));
    default:
      return version3(packTuple(version3Fields.with(5, hostileTuple(random, [version3State]))));
  }
}

function current(head: Uint8Array, body: Uint8Array): Uint8Array {
  const length = Buffer.alloc(4);
  length.writeUInt32BE(head.length);
  const bytes = joinPieces([sample.subarray(0, 8), length, head, body]);
  return joinPieces([bytes, sha256(bytes)]);
}

function version3(body: Uint8Array): Uint8Array {
  return joinPieces([Buffer.from('MURMURC3'), sha256(body), body]);
}

export const checkpoints: FuzzTarget = {
  name: 'checkpoint',
  perMille: 40,
  codes: ['MESSAGE_INVALID'],
  attempt(random) {
    const { progress, sum, residual, optimizer } = readCheckpoint(hostileCheckpoint(random), {
      parameters: SIZE,
      start,
      hashSeed,
    });
    assert.ok(Number.isFinite(progress.atMs));
    assert.ok(residual.every(Number.isFinite) && optimizer.every(Number.isFinite));
    assert.deepEqual(sum.values, snapshot.values);
  },
};
