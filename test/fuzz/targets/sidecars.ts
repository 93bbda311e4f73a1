import assert from 'node:assert/strict';
import { unpackTuple } from '../../../protocols/flat-tuple.ts';
import { BlockSnapshotReader, encodeBlockSnapshot } from '../../../protocols/snapshot/block-snapshot.ts';
import {
  decodeDescription,
  decodeRequest,
  encodeDescription,
  encodeRequest,
} from '../../../protocols/tensors/messages.ts';
import type { Random } from '../../../src/support/random.ts';
import { description } from '../../support/descriptions.ts';
import { snapshotHashSeed as hashSeed, snapshotFromZero } from '../../support/snapshots.ts';
import type { FuzzTarget } from '../fuzz.ts';
import { hostileTuple, mutatedBytes, pick } from '../mutations.ts';

const snapshot = snapshotFromZero(44);
const sample = new Uint8Array(Buffer.concat([...encodeBlockSnapshot(snapshot)]));

export const blockSnapshots: FuzzTarget = {
  name: 'block-snapshot',
  perMille: 20,
  codes: ['MESSAGE_INVALID'],
  attempt(random) {
    const bytes = random.below(20) === 0 ? sample : mutatedBytes(random, sample, [sample]);
    const blocks = [...new BlockSnapshotReader(bytes, { parameters: snapshot.values.length, hashSeed }).blocks()];
    assert.deepEqual(blocks, [{ offset: 0, values: snapshot.values }]);
  },
};

const descriptions = [encodeDescription(description)];
const requests = [
  encodeRequest({ kind: 'describe' }),
  encodeRequest({ kind: 'fetch', region: 'start', digest: description.regions.start.digest!, offset: 70_000 }),
];

function hostile(random: Random, samples: readonly Uint8Array[]): Uint8Array {
  if (random.below(2) === 0) return mutatedBytes(random, pick(random, samples), samples);
  return hostileTuple(
    random,
    samples.map((bytes) => unpackTuple(bytes, 1000)!),
  );
}

export const tensorsMessages: FuzzTarget = {
  name: 'tensors-message',
  perMille: 20,
  codes: ['MESSAGE_INVALID'],
  attempt(random) {
    if (random.below(4) === 0) {
      const request = decodeRequest(hostile(random, requests));
      assert.deepEqual(decodeRequest(encodeRequest(request)), request);
      return;
    }
    const { regions } = decodeDescription(hostile(random, descriptions));
    const sides = Object.values(regions).flatMap(({ tensors }) => tensors.flatMap(({ shape }) => shape));
    assert.ok(sides.every((side) => Number.isSafeInteger(side) && side >= 0));
  },
};
