import { createHash } from 'node:crypto';
import { packTuple } from '../../protocols/flat-tuple.ts';
import { hashOfStart } from '../../protocols/snapshot/block-snapshot.ts';
import { compress } from '../../protocols/snapshot/byte-planes.ts';
import { zeroFingerprint } from '../../src/sum/fingerprint.ts';
import { ReplicatedSum, type SumSnapshot } from '../../src/sum/replicated-sum.ts';
import type { Random } from '../../src/support/random.ts';
import { joinPieces } from '../../src/support/spool.ts';

export const snapshotHashSeed = 11;

/** A replica that some origins have changed at random, and its start. Changes are spread wide, so that they compress badly. */
export function randomReplica(
  random: Random,
  { size, origins, updates }: { size: number; origins: number; updates: number },
): { start: Int32Array; snapshot: SumSnapshot } {
  const integers = (bound: number) => Int32Array.from({ length: size }, () => random.below(2 * bound) - bound);
  const start = integers(2 ** 24);
  const sum = new ReplicatedSum(start.slice(), snapshotHashSeed);
  for (let n = 0; n < updates; n++) {
    const origin = `peer-${n % origins}/0123456789abcdef`;
    const from = sum.vector.get(origin);
    sum.apply({ origin, from, to: from + 1, delta: { positions: null, offset: 0, values: integers(2 ** 23) } });
  }
  return { start, snapshot: snapshotOf(sum) };
}

export function snapshotOf(sum: ReplicatedSum): SumSnapshot {
  const vector = [...sum.vector.entries()];
  const fingerprints = vector.map(([origin]) => [origin, sum.originFingerprint(origin)] as const);
  return { values: sum.values.slice(), vector, fingerprints };
}

/** Gives bytes the checksum that a snapshot of them has. */
export function sealSnapshot(bytes: Uint8Array): Uint8Array {
  bytes.set(createHash('sha256').update(bytes.subarray(8)).digest().subarray(0, Math.min(8, bytes.length)));
  return bytes;
}

/** Returns a sum that started from zero and holds one dense update, as a sidecar's does. */
export function snapshotFromZero(size: number): SumSnapshot {
  const sum = new ReplicatedSum(new Int32Array(size), snapshotHashSeed);
  const values = Int32Array.from({ length: size }, (_, i) => ((i * 7919) % 2001) - 1000);
  sum.apply({ origin: 'p/0000000000000001', from: 0, to: 1, delta: { positions: null, offset: 0, values } });
  return sum.snapshot();
}

/** Encodes a snapshot of version 1, as the releases with checkpoints of versions 2 and 3 did. */
export function encodeVersion1Snapshot({ values, vector, fingerprints }: SumSnapshot, start: Int32Array): Uint8Array {
  const hashes = new Map(fingerprints);
  const origins = vector.map(([origin, sequence]) => [origin, sequence, ...(hashes.get(origin) ?? zeroFingerprint)]);
  const head = packTuple([1, values.length, hashOfStart(start), origins]);
  const front = new Uint8Array(12);
  new DataView(front.buffer).setUint32(8, head.length);
  return sealSnapshot(joinPieces([front, head, compress(values, start)]));
}
